import { configOption } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const load = () => import('./members.ts');

export function addGatewayCommands(program: Command): void {
  const gateway = program
    .command('gateway')
    .description('run a gateway or manage cluster membership')
    .usage('--config <file> | <command>')
    .details(`
Examples:
  $ lattice gateway --config .lattice/config/gateway-1.yaml    run one
  $ lattice gateway list                                       show the leader and members`);
  gateway
    .command('run', { isDefault: true })
    .description('run one gateway')
    .addOption(configOption())
    .details('\nExample:\n  $ lattice gateway run --config .lattice/config/gateway-1.yaml')
    .run(async ({ config }) => {
      const piInstaller = async () => (await import('../../../firmware-shim/flash/pi-installer.ts')).piInstaller;
      return (await import('../../../gateway/index.ts')).runGateway(config, piInstaller);
    });
  siteOptions(gateway.command('list'))
    .description('list cluster members and the leader')
    .details(
      '\nExit code 1 if there is no leader.\n\nExamples:\n  $ lattice gateway list\n  $ lattice gateway list --json',
    )
    .run(async (options) => (await load()).listMembers(options));
  siteOptions(gateway.command('add <name> <address>'))
    .description('add a gateway to the cluster')
    .option('--learner', 'join as a non-voting learner', false)
    .details(`
ADDRESS is host:port of its agreement.listen. Start it with only the existing members listed:

  agreement:
    driver: raft
    listen: { host: 10.0.0.4, port: 8284 }
    members: [{ name: gateway-1, address: '10.0.0.1:8281' }, { name: gateway-2, address: '10.0.0.2:8282' }]

It becomes a voter once it has caught up, unless --learner is set.

Examples:
  $ lattice gateway add gateway-4 10.0.0.4:8284
  $ lattice gateway add gateway-5 10.0.0.5:8285 --learner`)
    .run(async (options, name, address) => (await load()).addMember({ ...options, name, address }));
  siteOptions(gateway.command('promote <name>'))
    .description('promote a learner to voter')
    .details('\nExample:\n  $ lattice gateway promote gateway-4')
    .run(async (options, name) => (await load()).promoteMember({ ...options, name }));
  siteOptions(gateway.command('remove <name>'))
    .description('remove a gateway from the cluster')
    .details(
      '\nOther gateways take over its devices. Its buffered readings still reach the store.\n\nExample:\n  $ lattice gateway remove gateway-4',
    )
    .run(async (options, name) => (await load()).removeMember({ ...options, name }));
  siteOptions(gateway.command('transfer <name>'))
    .description('transfer leadership to a gateway')
    .details('\nExample:\n  $ lattice gateway transfer gateway-2')
    .run(async (options, name) => (await load()).transferLead({ ...options, name }));
}
