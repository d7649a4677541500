import { type Command, Option } from 'commander';
import { dataOption, jsonOption } from '../../core/command/options.ts';

export function define(parent: Command, usage: string, description: string, help: string): Command {
  const command = parent.command(usage).description(description);
  return command.addOption(dataOption()).addOption(jsonOption()).addHelpText('after', `\n${help}`);
}

export const yesOption = (): Option => new Option('--yes', 'do not ask for confirmation').default(false);
