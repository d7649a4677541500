import { count } from '../../core/command/output.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

export function streamLines(gateways: readonly Pick<GatewayStatus, 'stream'>[]): string[] {
  const streams = gateways.flatMap(({ stream }) => stream ?? []);
  const totals = (['published', 'queued', 'dropped'] as const).map(
    (key) => `${count(streams.reduce((sum, stream) => sum + stream[key], 0))} ${key}`,
  );
  return streams.length === 0 ? [] : [`Stream   $readings: ${totals.join(', ')}`];
}
