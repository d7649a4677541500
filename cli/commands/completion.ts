import type { Command as Commander } from 'commander';
import { Argument } from 'commander';
import { io } from '../../core/base/command/io.ts';
import type { Command } from '../arguments/lattice-command.ts';

/** A command path, optionally ending in a flag that takes a value, and the words that can follow it. */
type Context = [path: string, words: string];

function contexts(command: Commander, path: string): Context[] {
  const help = command.createHelp();
  const children = help.visibleCommands(command);
  // Commander has no public accessor for the default subcommand, whose flags also work on its parent.
  const defaults = children.filter((child) => child.name() === Reflect.get(command, '_defaultCommandName'));
  const options = [command, ...defaults].flatMap((each) => help.visibleOptions(each));
  const words = new Set([
    ...children.map((child) => child.name()),
    ...command.registeredArguments.flatMap(({ argChoices }) => argChoices ?? []),
    ...options.flatMap(({ long }) => long ?? []),
  ]);
  return [
    [path, [...words].join(' ')],
    ...options
      .filter(({ required }) => required)
      .map(({ long, argChoices = [] }): Context => [`${path} ${long}`, argChoices.join(' ')]),
    ...children.flatMap((child) => contexts(child, `${path} ${child.name()}`)),
  ];
}

/** Shared by bash and zsh: `_lattice_match CURRENT PREVIOUS...` prints the candidates. */
const matcher = (all: Context[]): string => `_lattice_words() {
  case "$1" in
${all.map(([path, words]) => `    '${path}') echo '${words}';;`).join('\n')}
    *) return 1;;
  esac
}
_lattice_match() {
  local at=lattice current="$1" word
  shift
  for word in "$@"; do
    if [[ $word == -- ]]; then return
    elif [[ $word == '=' ]]; then continue
    elif [[ $at == *' --'* ]]; then at=\${at% *}
    elif _lattice_words "$at $word" >/dev/null; then at="$at $word"; fi
  done
  for word in $(_lattice_words "$at"); do
    if [[ $word == "$current"* && ( -n $current || $word != -* ) ]]; then echo "$word"; fi
  done
}`;

const SCRIPTS = {
  bash: (all: Context[]): string => `${matcher(all)}
_lattice() { COMPREPLY=($(_lattice_match "$2" "\${COMP_WORDS[@]:1:COMP_CWORD-1}")); }
complete -o default -F _lattice lattice`,
  zsh: (all: Context[]): string => `${matcher(all)}
_lattice() { compadd -- $(_lattice_match "$PREFIX" "\${(@)words[2,CURRENT-1]}") || _files; }
compdef _lattice lattice`,
  fish: (all: Context[]): string => `function _lattice_match
  set -l paths ${all.map(([path]) => `'${path}'`).join(' ')}
  set -l words ${all.map(([, words]) => `'${words}'`).join(' ')}
  set -l at lattice
  for word in (commandline -opc)
    if test "$word" = --; return 1
    else if string match -q '* --*' $at; set at (string replace -r ' --.*' '' $at)
    else if contains -- "$at $word" $paths; set at "$at $word"; end
  end
  set -l prefix (commandline -ct | string escape --style=regex)
  test -n "$prefix"; or set prefix '[^-]'
  string split -- ' ' $words[(contains -i $at $paths)] | string match -er "^$prefix"
end
complete -c lattice -f -n '_lattice_match >/dev/null' -a '(_lattice_match)'`,
};

export function addCompletionCommand(program: Command): void {
  program
    .command('completion')
    .description('print a shell completion script')
    .addArgument(new Argument('<shell>', 'target shell').choices(Object.keys(SCRIPTS)))
    .details('\nExamples:\n  $ eval "$(lattice completion bash)"\n  $ lattice completion fish | source')
    .action((shell: keyof typeof SCRIPTS) => {
      io().stdout.write(`${SCRIPTS[shell](contexts(program, 'lattice'))}\n`);
    });
}
