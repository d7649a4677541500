import { HlcClock } from '../../../core/base/time/index.ts';
import { readTlsFiles } from '../../../core/net/links/index.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { TcpTransport, type Transport } from '../transport/index.ts';
import type { RaftDriverConfig } from './config.ts';
import type { ConsensusOptions } from './types.ts';

/** Creates the transport to the site's other gateways, not yet started. Throws LINK_CERTIFICATE. */
export function connectionsOf(
  { listen, tls }: Pick<RaftDriverConfig, 'listen' | 'tls'>,
  options: ConsensusOptions,
): TcpTransport {
  const { site, name, siteKey, clock, stamps, random, log } = options;
  const hlc = new HlcClock(stamps);
  hlc.onRefused = (refusal) =>
    log.warn({ code: 'HLC_STAMP_FUTURE', ...refusal }, 'rejected a peer timestamp too far in the future');
  return new TcpTransport({
    own: { site, name },
    siteKey,
    listen,
    clock,
    hlc,
    log,
    certificates: tls && { ...readTlsFiles(tls), keyPins: tls.keyPins },
    random: random.fork('gateway transport'),
  });
}

/** Connection status of another gateway; empty if it is not a peer. */
export function connectionTo(
  transport: Pick<Transport, 'peers'>,
  name: string,
): Pick<ConsensusStatus['members'][number], 'isUp' | 'roundTripMs'> {
  const peer = transport.peers().find(({ id }) => id === name);
  if (peer === undefined) return {};
  const { isUp, roundTripMs } = peer;
  return roundTripMs === undefined ? { isUp } : { isUp, roundTripMs };
}
