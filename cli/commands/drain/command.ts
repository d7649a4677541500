import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addDrainCommand(program: Command): void {
  meshOptions(program.command('drain <broker>'))
    .description('move clients off a broker for maintenance')
    .option('--undo', 'accept clients again', false)
    .option('--wait', 'wait until all clients and offline sessions have left', false)
    .details(`
The broker refuses new clients. Lattice devices and gateways finish in-flight messages and switch brokers; after 5
s, other clients are disconnected in batches, and the persistent sessions of offline clients move to other brokers.
If those cannot move for 30 s, --wait gives the reason and exits with 1. Federation links, operators and consoles
stay connected. A drain persists across restarts until --undo. A site's only broker keeps its sessions. On a node,
--wait also checks the other nodes' stores, and copies any readings that they lack.

Examples:
  $ lattice drain broker-1 --wait
  $ lattice drain broker-1 --undo`)
    .run(async (options, broker) => {
      const { drain } = await import('../../offline/drain/drain.ts');
      const act = { act: options.undo ? 'broker.undrain' : 'broker.drain', details: { broker } };
      const { auditedOrDeferred } = await import('../../offline/audit-log.ts');
      return auditedOrDeferred(options.data, act, () => drain({ ...options, broker }));
    });
}
