import { io } from '../../../core/base/command/io.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { printJson, type SiteOptions } from '../../clients/site.ts';

/** Throws COORDINATION_REJECTED for an unknown gateway, and UNREACHABLE. */
export async function setShardWeight(
  options: Omit<SiteOptions, 'gateway'> & { name: string; weight: number },
): Promise<number> {
  const { name, weight, json } = options;
  await callSite(options, GATEWAY.setWeight, { params: { gateway: name }, body: { weight } });
  if (json) printJson({ gateway: name, weight });
  else io().stdout.write(`Set the weight of ${name} to ${weight}; follow the rebalance with \`lattice shards\`.\n`);
  return EXIT.ok;
}
