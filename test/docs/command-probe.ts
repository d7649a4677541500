import { Command } from 'commander';
import type { CommandNode } from './command-tree.ts';

/* Preloaded (--import) into the CLI, which then prints its Commander tree as JSON instead of running a command. */

function nodeOf(command: Command): CommandNode {
  let help = '';
  const writeOut = (text: string): string => (help += text);
  command.configureOutput({ writeOut, getOutHelpWidth: () => 110, getOutHasColors: () => false }).outputHelp();
  const { registeredArguments: args, parent } = command;
  const options = [...command.options, ...command.createHelp().visibleOptions(command)];
  return {
    names: [command.name(), ...command.aliases()],
    summary: command.summary() || command.description(),
    help: help.trim(),
    isHidden: parent !== null && !parent.createHelp().visibleCommands(parent).includes(command),
    isDefault: parent !== null && Reflect.get(parent, '_defaultCommandName') === command.name(),
    argumentsMax: args.at(-1)?.variadic ? null : args.length,
    options: options.map((option) => ({ ...option })),
    commands: command.commands.map(nodeOf),
  };
}

Command.prototype.parseAsync = async function (this: Command) {
  await new Promise((resolve) => process.stdout.write(JSON.stringify(nodeOf(this)), resolve));
  return this;
};
