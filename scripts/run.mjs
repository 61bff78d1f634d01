// The entry point of all npm scripts: `node scripts/run.mjs COMMAND [ARGUMENTS]`, from any directory. It installs and
// builds whatever is missing, and then runs the command. It does not rely on hooks such as `prestart`,
// because npm skips them when `ignore-scripts` is set (decisions/0003-no-hooks.md).
//
// This file must parse on every Node version with ES modules, so that an old version prints a clear message instead of
// a syntax error.

if (parseInt(process.versions.node) < 26) {
  process.stderr.write(
    `DistroKV needs Node 26 or later, and this is Node ${process.versions.node} (download a newer version from https://nodejs.org)\n`,
  );
  process.exitCode = 1;
} else {
  import('./commands.mjs')
    .then((commands) => commands.main(process.argv.slice(2)))
    .catch((error) => {
      process.stderr.write(`error: ${error.expected ? error.message : error.stack}\n`);
      process.exitCode = 1;
    });
}
