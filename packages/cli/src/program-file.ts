// The path of the `distrokv` executable, for code that spawns it. This file must stay directly in `src/`: the path is
// relative to the compiled output, which is one level below the package root in both the workspace and the bundle.
import { fileURLToPath } from 'node:url';

export const programFile: string = fileURLToPath(new URL('../bin/distrokv.mjs', import.meta.url));
