import type { Logger } from 'pino';
import { messageOf } from '../core/base/errors/index.ts';
import { isLoopback } from '../core/net/index.ts';
import { SiteResponder } from '../core/net/site-discovery/index.ts';
import { isTrialFolder } from '../core/site/trial/index.ts';
import { ownRecord } from './folder.ts';
import type { NodeSetup } from './plan.ts';
import { portsOf } from './roster.ts';

/** The responder by which devices find this node; undefined if it accepts none from the network. */
export function responderOf(
  { dataDir, state, network }: NodeSetup,
  ca: string,
  log: Logger,
): SiteResponder | undefined {
  const [own, { bindAddress }] = [ownRecord(state), network];
  if (isLoopback(bindAddress) || !own.roles.includes('broker') || isTrialFolder(dataDir)) return undefined;
  const onError = (error: unknown): void =>
    log.warn({ reason: messageOf(error) }, 'devices may not find this node by mDNS');
  return new SiteResponder({ ca, bindAddress, port: portsOf(own).broker.port, onError });
}
