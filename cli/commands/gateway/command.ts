import type { Command } from 'commander';
import { configOption, run } from '../../../core/command/options.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const load = () => import('./members.ts');

export function addGatewayCommands(program: Command): void {
  const gateway = program
    .command('gateway')
    .description('run one gateway, or see and change which gateways agree')
    .usage('--config <file> | <command>')
    .addHelpText(
      'after',
      `
Examples:
  $ lattice gateway --config .lattice/config/gateway-1.yaml    run one
  $ lattice gateway list                                       who leads, and the members`,
    );
  gateway
    .command('run', { isDefault: true })
    .description('run one gateway')
    .addOption(configOption())
    .addHelpText('after', '\nExample:\n  $ lattice gateway run --config .lattice/config/gateway-1.yaml')
    .action(run(async ({ config }) => (await import('../../../gateway/index.ts')).runGateway(config)));
  siteOptions(gateway.command('list'))
    .description('the members of the group, and who leads')
    .addHelpText(
      'after',
      '\nExit code 1 when nobody leads.\n\nExamples:\n  $ lattice gateway list\n  $ lattice gateway list --json',
    )
    .action(run(async (options) => (await load()).listMembers(options)));
  siteOptions(gateway.command('add <name> <address>'))
    .description('take a gateway into the group')
    .option('--learner', 'it gets everything and does not vote, until it is promoted', false)
    .addHelpText(
      'after',
      `
ADDRESS is host:port of its agreement.listen. It is started with the members that there are, and without itself:

  agreement:
    driver: raft
    listen: { host: 10.0.0.4, port: 8284 }
    members: [{ name: gateway-1, address: '10.0.0.1:8281' }, { name: gateway-2, address: '10.0.0.2:8282' }]

It votes as soon as it has all that the others have. With --learner it does not, until it is promoted.

Examples:
  $ lattice gateway add gateway-4 10.0.0.4:8284
  $ lattice gateway add gateway-5 10.0.0.5:8285 --learner`,
    )
    .action(run(async (options, name, address) => (await load()).addMember({ ...options, name, address })));
  siteOptions(gateway.command('promote <name>'))
    .description('let a learner vote')
    .addHelpText('after', '\nExample:\n  $ lattice gateway promote gateway-4')
    .action(run(async (options, name) => (await load()).promoteMember({ ...options, name })));
  siteOptions(gateway.command('remove <name>'))
    .description('take a gateway out of the group')
    .addHelpText(
      'after',
      '\nThe others take over its devices. What it has taken in still goes to the store.\n\nExample:\n  $ lattice gateway remove gateway-4',
    )
    .action(run(async (options, name) => (await load()).removeMember({ ...options, name })));
  siteOptions(gateway.command('transfer <name>'))
    .description('hand the lead to a gateway')
    .addHelpText('after', '\nExample:\n  $ lattice gateway transfer gateway-2')
    .action(run(async (options, name) => (await load()).transferLead({ ...options, name })));
}
