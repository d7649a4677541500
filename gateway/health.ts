import { residentBytes } from '../core/base/process/index.ts';
import { type GatewayHealth, type GatewayStatus, isMaster } from '../core/protocol/index.ts';

export function gatewayHealth(status: Omit<GatewayStatus, 'agreement'>, atMs: number): GatewayHealth {
  const { account, buffer, latencyMs } = status;
  return {
    kind: 'gateway',
    node: status.id,
    atMs,
    uptimeS: status.uptimeS,
    rssBytes: residentBytes(),
    brokerUp: status.brokerUp,
    storeUp: status.storeUp,
    devices: status.devices,
    shards: status.shards.length,
    receivedTotal: account.received,
    storedTotal: status.written?.stored ?? account.stored,
    duplicatesTotal: account.duplicates,
    rejectedTotal: (status.written?.rejected ?? account.rejected) + account.refused,
    droppedTotal: account.dropped,
    missingTotal: account.missing,
    bufferReadings: buffer.readings,
    bufferBytes: buffer.bytes,
    storedP50Ms: latencyMs.p50,
    storedP99Ms: latencyMs.p99,
    ...clockHealth(status),
  };
}

function clockHealth({ id, time }: Pick<GatewayStatus, 'id' | 'time'>): Partial<GatewayHealth> {
  return {
    timeKind: time.kind,
    timeIsMaster: isMaster({ id, time }),
    timeIsAlarmed: time.isAlarmed,
    ...(time.uncertaintyMs !== undefined && { timeUncertaintyMs: time.uncertaintyMs }),
    timeUncertaintyMsMax: time.uncertaintyMsMax,
    timeBehindMs: time.behindMs,
    timeFrequencyPpm: time.frequencyPpm,
    timeRefusedTotal: Object.values(time.refused).reduce((sum, count) => sum + count, 0),
    timeStepsTotal: time.steps,
    timeDisagreementsTotal: time.disagreements,
  };
}
