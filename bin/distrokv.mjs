#!/usr/bin/env node
// The `distrokv` executable. It may be run on any version of Node, so it checks the version before it imports code that
// an older one could not parse.
if (parseInt(process.versions.node) < 26) {
  process.stderr.write(`Error: distrokv needs Node 26 or later, and this is Node ${process.versions.node}\n`);
  process.exitCode = 1;
} else if (process.argv[2] === 'server' && process.permission !== undefined) {
  process.stderr.write("Error: a member cannot run under Node's permission model, which disables fsync: remove --permission\n");
  process.exitCode = 1;
} else {
  if (process.argv[2] === 'server') {
    const { reexecWithFlags } = await import('../dist/runtime-flags.js').catch(explainMissingBuild);
    reexecWithFlags();
  }
  // The compile cache speeds up the next start. Deno has none.
  process.getBuiltinModule('node:module').enableCompileCache?.();
  const { main } = await import('../dist/main.js').catch(explainMissingBuild);
  await main(process.argv.slice(2));
}

/**
 * A clone has no dist/ before its first build, and for a moment during some later ones.
 *
 * @param {NodeJS.ErrnoException} error
 * @returns {never}
 */
function explainMissingBuild(error) {
  if (error.code !== 'ERR_MODULE_NOT_FOUND') throw error;
  process.stderr.write('Error: distrokv has not been built; run "npm run build" in its clone\n');
  process.exit(1);
}
