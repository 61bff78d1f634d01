// Generates the shell completion scripts. Each script embeds all commands and flags, so pressing Tab never starts a
// process of distrokv.
import type { Command } from 'commander';
import { usage } from '../errors.ts';
import { type CommandNode, flattenCommands } from './command-tree.ts';

/** Returns the completion script for `shell`. Throws CommandError `usage` if the shell is not supported. */
export function completionFor(shell: string, program: Command): string {
  const nodes = flattenCommands(program);
  switch (shell) {
    case 'bash':
      return `# bash completion for distrokv.\n${lookupFunctions(nodes)}${bash}`;
    case 'zsh':
      return `#compdef distrokv\n# zsh completion for distrokv.\n${lookupFunctions(nodes)}${zsh}`;
    case 'fish':
      return `# fish completion for distrokv.\n${fish(nodes)}`;
    default:
      throw usage(`unsupported shell ${JSON.stringify(shell)}: expected bash, zsh or fish`);
  }
}

/**
 * Generates two shell functions, valid in both bash and zsh, that print the subcommands and the flags of a command
 * path.
 */
function lookupFunctions(nodes: readonly CommandNode[]): string {
  const cases = (wordsOf: (node: CommandNode) => readonly string[]): string =>
    nodes.flatMap((node) => (wordsOf(node).length > 0 ? [`    '${node.path}') echo '${wordsOf(node).join(' ')}' ;;\n`] : [])).join('');
  const names = cases(({ commands }) => commands.map(({ name }) => name));
  const flags = cases((node) => node.flags.flatMap(({ long }) => long ?? []));
  return `_distrokv_commands() {\n  case "$1" in\n${names}  esac\n}\n_distrokv_flags() {\n  case "$1" in\n${flags}  esac\n}\n`;
}

const bash = `_distrokv() {
  local at='' word current="\${COMP_WORDS[COMP_CWORD]}"
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case " $(_distrokv_commands "$at") " in *" $word "*) at="$at $word" ;; esac
  done
  case "$current" in
    -*) word="$(_distrokv_flags "$at")" ;;
    *) word="$(_distrokv_commands "$at")" ;;
  esac
  COMPREPLY=($(compgen -W "$word" -- "$current"))
}
complete -o default -F _distrokv distrokv
`;

const zsh = `_distrokv() {
  local at='' word
  for word in "\${(@)words[2,CURRENT-1]}"; do
    case " $(_distrokv_commands "$at") " in *" $word "*) at="$at $word" ;; esac
  done
  local -a below=(\${=$(_distrokv_commands "$at")})
  if [[ "\${words[CURRENT]}" == -* ]]; then
    compadd -- \${=$(_distrokv_flags "$at")}
  elif (( \${#below} > 0 )); then
    compadd -- $below
  else
    _files
  fi
}
# When autoloaded from fpath, this file is the function's body. When sourced, it registers the function.
if [ "\${funcstack[1]}" = _distrokv ]; then
  _distrokv "$@"
else
  compdef _distrokv distrokv
fi
`;

function fish(nodes: readonly CommandNode[]): string {
  const paths = nodes.flatMap(({ path }) => (path === '' ? [] : [quoted(path)]));
  // Most flags are shared by all client commands, so each flag gets one line that lists every path where it applies.
  const pathsByLine = new Map<string, string[]>();
  const add = (line: string, path: string): void => void pathsByLine.set(line, [...(pathsByLine.get(line) ?? []), quoted(path)]);
  for (const { path, commands, flags } of nodes) {
    for (const { name, description } of commands) add(`-f -a ${name} -d ${quoted(description)}`, path);
    for (const { long, description, required } of flags)
      if (long) add(`-l ${long.slice(2)}${required ? ' -r' : ''} -d ${quoted(description)}`, path);
  }
  const lines = [...pathsByLine].map(
    ([line, linePaths]) => `complete -c distrokv -n ${quoted(`__distrokv_is_at ${linePaths.join(' ')}`)} ${line}`,
  );
  return `set -g __distrokv_paths ${paths.join(' ')}
function __distrokv_is_at
  set -l at ''
  for word in (commandline -opc)[2..-1]
    contains -- "$at $word" $__distrokv_paths; and set at "$at $word"
  end
  contains -- "$at" $argv
end
${lines.join('\n')}
`;
}

const quoted = (text: string): string => `'${text.replace(/[\\']/g, '\\$&')}'`;
