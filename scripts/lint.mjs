// `npm run lint`: checks formatting, the rules of .oxlintrc.json, the import rules, and the types of scripts and benchmarks.
import { importViolations } from './import-rules.mjs';
import { Failure, run, log } from './processes.mjs';
import { TYPE_ADVICE, typeErrors } from './script-types.mjs';

export async function lint({ root }) {
  const failed = [];
  const check = async (name, advice, script, args) => {
    const { code } = await run(process.execPath, [`${root}/node_modules/${script}`, ...args], { cwd: root });
    if (code !== 0) failed.push(`${name} (${advice})`);
  };
  await check('formatting', '`npm run format` fixes it', 'oxfmt/bin/oxfmt', ['--list-different']);
  await check('oxlint', 'see above', 'oxlint/bin/oxlint', ['--report-unused-disable-directives-severity=error']);
  const violations = importViolations(root);
  for (const line of violations) process.stdout.write(`${line}\n`);
  if (violations.length > 0) failed.push('import rules (see above)');
  const errors = await typeErrors(root);
  if (errors.length > 0) {
    process.stdout.write(`${errors.join('\n')}\n\n${TYPE_ADVICE}\n`);
    failed.push('types of scripts and benchmarks (see above)');
  }
  if (failed.length > 0) throw new Failure(`lint failed: ${failed.join(', ')}`);
  log('lint passed: formatting, oxlint, import rules and the types of scripts');
}
