import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { DIALECTS, type Dialect } from '../firmware/index.ts';
import { DEMO_PLUGS, type DemoDevice, type DemoReadings } from './devices.ts';

export type Message = [topic: string, payload: string];

export function dialectOf(device: DemoDevice): 'tasmota' | 'zigbee2mqtt' {
  return DEMO_PLUGS.some((plug) => plug === device) ? 'tasmota' : 'zigbee2mqtt';
}

export function availabilityOf(device: DemoDevice, state: 'online' | 'offline'): Message {
  const topics = (DIALECTS[dialectOf(device)] as Dialect).topics(device);
  return [topics.availability, topics[state]];
}

export function messagesOf(
  device: DemoDevice,
  tsMs: number,
  { relay, ...metrics }: DemoReadings[DemoDevice],
): Message[] {
  const dialect = DIALECTS[dialectOf(device)] as Dialect;
  const state: Message = [dialect.topics(device).state, dialect.encode(tsMs, metrics)];
  return relay === undefined ? [state] : [[`stat/${device}/POWER`, relay ? 'ON' : 'OFF'], state];
}

/** Line protocol with times in ms. It has no `seq` or `tq`, so delivery accounting ignores it as it does an import. */
export function historyLines(site: string, history: Iterable<[number, Partial<DemoReadings>]>): string {
  const lines: string[] = [];
  for (const [tsMs, readings] of history) {
    for (const [device, metrics] of Object.entries(readings)) {
      const fields = Object.entries(metrics).map(([name, value]) => `${name}=${Number(value)}`);
      lines.push(`${MEASUREMENTS.reading},device=${device},site=${site} ${fields.join()} ${tsMs}`);
    }
  }
  return lines.join('\n');
}
