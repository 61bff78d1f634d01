// The first page of a handout.
import { TRACKS } from '../labs/tracks.ts';
import { withinPackage } from '../runner/workspace.ts';

const tasks = TRACKS.map(({ lab, chapter }) => `- [${lab.title}](${chapter}), in \`lab-work/${lab.name}/${withinPackage(lab.file)}\``);

export const README: string = `# Build a replicated key-value store

You write three files, and hand them in. Each may import only types and Node's built-in modules.

${tasks.join('\n')}

You need Node 26 or later.

    npm install               # once
    npm run lab -- raft       # create the file and show its task; afterward, check it
    npm run lab -- engine     # the same for the storage engine
    npm run lab -- service    # the same for the service, once your Raft passes
    npm run lab -- cluster    # once all three pass, run them as three processes, for etcdctl put, get and del
    npm run lab -- --help

The chapters come from DistroKV's course, and mention its other chapters and its model solution. Those are not part of
this handout, so the service runs only on your own Raft.

Your teacher may grade with other seeds. To try one, add it to a check, as in \`npm run lab -- raft --seed 1234\`.
`;
