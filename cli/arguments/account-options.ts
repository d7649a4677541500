import { Option } from 'commander';
import { meshOptions } from './common-options.ts';
import type { Command } from './lattice-command.ts';

export const yesOption = (): Option => new Option('--yes', 'do not ask for confirmation').default(false);

export const withPreview = (command: Command): Command =>
  command.option('--dry-run', 'only show what would change', false).addOption(yesOption());

const collect = (filter: string, earlier: string[] = []): string[] => [...earlier, filter];

export function withGrants(command: Command): Command {
  return command
    .option('--publish <filter>', 'allow publishing to these topics (repeatable)', collect)
    .option('--subscribe <filter>', 'allow subscribing to these topics (repeatable)', collect)
    .option(
      '--deny <filter>',
      'forbid both, whatever else allows them; not for readers or staff (repeatable)',
      collect,
    );
}

export const prefixOption = (): Option =>
  new Option(
    '--prefix <prefix>',
    'allow the KV keys, locks and shared state under this prefix, and no others (repeatable)',
  ).argParser(collect);

export function withScope(command: Command): Command {
  return command
    .option('--location <name>', 'limit staff or a reader to the devices in this location (repeatable)', collect)
    .option('--device <pattern>', 'or to devices with this name, in which * is any text (repeatable)', collect)
    .option('--site <pattern>', 'or, at a hub, to all devices of this connected site (repeatable)', collect);
}

export function defineAcl(parent: Command, example: string): Command {
  const prefix = `  $ lattice ${parent.name()} acl ${example}`;
  const help = `Changes apply to open connections. In a filter, %u is the username and %c the client id.

Examples:
${prefix}
${prefix} --publish 'tele/%u/#' --subscribe 'cmnd/%u/#'
${prefix} --revoke 'cmnd/%u/#'`;
  return withGrants(meshOptions(parent.command('acl <name>')))
    .description(`show or change the topics that a ${parent.name()} may use`)
    .details(`\n${help}`)
    .option('--revoke <filter>', 'remove the entries with this filter (repeatable)', collect)
    .option('--clear', 'remove all entries before adding any', false);
}
