import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { loadEndpoints } from '../../../core/local-mesh/index.ts';
import { askGateways } from '../../clients/ask-gateways.ts';
import { entered } from '../../clients/audit-log.ts';
import { openSite, printJson, type SiteOptions } from '../../clients/site.ts';

/** Gives a gateway that part of the shards beside the others. Throws COORDINATION_REJECTED when it is none of them, UNREACHABLE. */
export async function setShardWeight(
  options: Omit<SiteOptions, 'gateway'> & { name: string; weight: number },
): Promise<number> {
  const { name, weight, json } = options;
  const site = openSite(options);
  const endpoints = loadEndpoints(site.dataDir);
  const path = `/shards/weights/${encodeURIComponent(name)}`;
  await entered(site, { act: 'fleet.shards.weight', details: { name, weight } }, async () => {
    const answer = await askGateways(endpoints, path, { weight });
    if (answer === undefined) throw new LatticeError('COORDINATION_REJECTED', 'This mesh uses static sharding.');
  });
  if (json) printJson({ gateway: name, weight });
  else process.stdout.write(`Set the weight of ${name} to ${weight}; follow the rebalance with \`lattice shards\`.\n`);
  return EXIT.ok;
}
