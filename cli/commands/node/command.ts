import { InvalidArgumentError, Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import { durationMs } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addTokenCommands(program: Command): void {
  const help = `
A token admits one node, which receives the site's keys: treat it like a password. The node that issued it must be
online for the join.

Examples:
  $ lattice token create
  $ lattice token create --ttl 10m --json`;
  const token = program
    .command('token')
    .description('create join tokens, and list or revoke all tokens and links')
    .details('\nExamples:\n  $ lattice token create\n  $ lattice token list\n  $ lattice token revoke 3f9a1c07be52');
  meshOptions(token.command('create'))
    .description('print a single-use token for `lattice serve --join`')
    .addOption(
      new Option('--ttl <duration>', 'time until it expires, such as 90s, 10m or 2d')
        .default(durationMs('1h'), '1h')
        .argParser(parseTtl),
    )
    .details(help)
    .run(async (options) => (await import('./nodes.ts')).createToken(options));
  meshOptions(token.command('list'))
    .description('list the join tokens, install lines, invitations and board links that still work')
    .details(`
An unused one ends when its issuer is removed, or gets another password or role. All end with \`lattice key rotate\`.

Examples:
  $ lattice token list
  $ lattice token list --json`)
    .run(async (options) => (await import('./tokens.ts')).listTokens(options));
  meshOptions(token.command('revoke <id>'))
    .description('revoke a token or link, by its id in `lattice token list`')
    .details('\nExamples:\n  $ lattice token revoke 3f9a1c07be52\n  $ lattice token revoke 3f9a1c07be52 --json')
    .run(async (options, id) => (await import('./tokens.ts')).revokeToken(options, id));
}

export function addNodeCommands(program: Command): void {
  const node = program
    .command('node')
    .description('list or remove the machines of a site')
    .details('\nExamples:\n  $ lattice node list\n  $ lattice node remove node-3');
  meshOptions(node.command('list'))
    .description("show each node's address, state, Raft role and copy of the readings")
    .details('\nExamples:\n  $ lattice node list\n  $ lattice node list --json')
    .run(async (options) => (await import('./nodes.ts')).listNodes(options));
  meshOptions(node.command('remove <names...>'))
    .description('remove dead, wiped or retired nodes for good')
    .option(
      '--force',
      'also if a node is online, is needed for the quorum, or may have the only copy of readings',
      false,
    )
    .details('\nExamples:\n  $ lattice node remove node-3\n  $ lattice node remove node-1 node-2 --force')
    .run(async (options, names) => (await import('./nodes.ts')).removeNodes({ ...options, names }));
}

/** In milliseconds. A bare number is seconds. */
function parseTtl(text: string): number {
  const ms = durationMs(text);
  if (ms > 0 && ms <= durationMs('30d')) return ms;
  throw new InvalidArgumentError('It must be a duration from 1s to 30d, such as 10m.');
}
