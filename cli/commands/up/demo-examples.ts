import { ALERTS } from '../../../core/operations/alerts.ts';
import { BOARDS } from '../../../core/operations/boards.ts';
import { PRICES } from '../../../core/operations/prices.ts';
import type { AlertRuleRequest } from '../../../core/protocol/alerts/alert-rules.ts';
import type { BoardItem } from '../../../core/protocol/boards.ts';
import { DEMO_PLUGS } from '../../../device-sim/demo/index.ts';
import { eventually } from '../../clients/eventually.ts';
import { callSite } from '../../clients/gateway-api.ts';

const RULES: AlertRuleRequest[] = [
  { name: 'demo-warm', label: 'Too warm (demo)', when: 'temperature > 8', forMs: 600_000, device: 'demo-cold' },
  { name: 'demo-battery', label: 'Low battery (demo)', when: 'battery low', device: 'demo-door' },
];
const BOARD = 'Farm (demo)';
const PINS: BoardItem[] = [
  ...['demo-cold', 'demo-door', 'demo-air', 'demo-bed'].map((device) => ({ kind: 'tile' as const, device })),
  { kind: 'chart', device: 'demo-cold', metric: 'temperature' },
  { kind: 'bars', device: 'demo-meter', metric: 'energy' },
];
const PRICE = { metric: 'energy', from: '2020-01-01', amount: 0.28, currency: 'EUR', per: 'kWh' } as const;

/** Adds the demo's alert rules, board and prices. Each names its device, so none applies to a device that the user adds. */
export async function addExamples(data: string, signal: AbortSignal): Promise<void> {
  for (const body of RULES) await callSite({ data }, ALERTS.add, { body: { ...body, storedUnits: true } });
  const params = await callSite({ data }, BOARDS.add, { body: { name: BOARD } });
  for (const item of PINS) await callSite({ data }, BOARDS.pin, { params, body: { item } });
  // Retry each call: a price needs a known energy metric, and a new site learns of that only from the device's first reading.
  for (const device of ['demo-meter', ...DEMO_PLUGS])
    await eventually(
      async () => signal.aborted || callSite({ data }, PRICES.set, { body: { ...PRICE, device } }),
      30_000,
      250,
    );
}

/** Removes the examples, except those that the user has applied to a real device. */
export async function removeExamples(data: string, isSimulated: (device?: string) => boolean): Promise<void> {
  for (const { name, device } of (await callSite({ data }, ALERTS.view)).rules)
    if (RULES.some((rule) => rule.name === name) && isSimulated(device))
      await callSite({ data }, ALERTS.remove, { params: { name } });
  for (const { id, name, pins } of (await callSite({ data }, BOARDS.list)).boards) {
    if (name !== BOARD) continue;
    const unused = pins.filter(({ item, isRemoved }) => isRemoved || (!item.site && isSimulated(item.device)));
    if (unused.length === pins.length) await callSite({ data }, BOARDS.remove, { params: { id } });
    else for (const { item } of unused) await callSite({ data }, BOARDS.unpin, { params: { id }, body: { item } });
  }
  for (const { device, metric, from } of (await callSite({ data }, PRICES.list)).prices)
    if (isSimulated(device)) await callSite({ data }, PRICES.remove, { body: { device, metric, from } });
}
