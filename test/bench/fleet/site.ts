import { eventually } from '../../../cli/clients/eventually.ts';
import { lattice } from '../../support/mesh.ts';
import { startLattice } from '../ingest/lattice.ts';
import type { Run } from './measure.ts';

export type Site = Awaited<ReturnType<typeof startLattice>> & {
  /** Each node's MQTT port. */
  nodePorts: number[];
  /** Runs a `lattice` command on the first node, and resolves with its output. */
  command(...args: string[]): Promise<string>;
};

type SiteOptions = Pick<Run, 'nodes' | 'isInUse'> &
  Pick<Parameters<typeof startLattice>[1], 'env' | 'entry' | 'settings'>;

/** Starts `nodes` Lattice nodes as one site, and adds an alert rule if `isInUse` is set. Devices connect to the first node. */
export async function startSite(
  folder: string,
  { nodes = 1, isInUse, env, entry, settings }: SiteOptions,
): Promise<Site> {
  const options = { folder, env, entry, settings };
  const first = await startLattice('serve', options);
  const all = [first];
  const stop = async (): Promise<void> => void (await Promise.all(all.map((node) => node.stop())));
  const command = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await lattice(...args, '--data', first.dataDir);
    if (code !== 0) throw new Error(`lattice ${args.join(' ')}: ${stdout}${stderr}`);
    return stdout.trim();
  };
  try {
    while (all.length < nodes)
      all.push(await startLattice('serve', { ...options, args: ['--join', await command('token', 'create')] }));
    if (nodes > 1) await eventually(() => command('status'));
    if (isInUse) await command('alert', 'add', 'frost', '--when', 'any temperature < 2');
  } catch (error) {
    await stop();
    throw error;
  }
  const nodePorts = all.map(({ ports }) => ports[0] as number);
  return { ...first, nodePorts, pids: all.flatMap(({ pids }) => pids), command, stop };
}
