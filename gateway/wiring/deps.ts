import type { Logger } from 'pino';
import type { Random } from '../../core/base/random/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { NodeAdmin } from '../../core/operations/nodes.ts';
import type { PiInstaller } from '../../core/operations/pi.ts';
import type { Restorer } from '../../core/operations/recovery.ts';
import type { Finding } from '../../core/protocol/status/finding.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';

/** The site's addresses, as the gateway's node knows them. */
export interface SiteNetwork {
  /** The hosts that devices are given, the best first. */
  given: string[];
  /** All hosts at which devices can connect. A node that is down counts with its last address. */
  served: string[];
  dhcp?: Endpoints['dhcp'];
  findings: Finding[];
}

export interface GatewayDeps {
  clock: Clock;
  random: Random;
  log: Logger;
  piInstaller?: (() => Promise<PiInstaller>) | undefined;
  /** Only under `lattice serve`. */
  network?: (() => SiteNetwork) | undefined;
  restorer?: Restorer | undefined;
  nodeAdmin?: NodeAdmin | undefined;
}
