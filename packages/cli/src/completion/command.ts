// Defines the `completion` command.
import type { Command } from 'commander';
import type { Host } from '../host.ts';

const examples = `
To load completions in the current shell:
  source <(distrokv completion bash)
  source <(distrokv completion zsh)
  distrokv completion fish | source

To install them for every new shell:
  distrokv completion bash > /etc/bash_completion.d/distrokv
  distrokv completion zsh > "\${fpath[1]}/_distrokv"
  distrokv completion fish > ~/.config/fish/completions/distrokv.fish
`;

export function addCompletionCommand(program: Command, host: Host): void {
  program
    .command('completion')
    .description('print a shell completion script')
    .argument('<shell>', 'bash, zsh or fish')
    .configureHelp({ showGlobalOptions: false })
    .addHelpText('after', examples)
    .action(async (shell: string) => host.stdout.write((await import('./scripts.ts')).completionFor(shell, program)));
}
