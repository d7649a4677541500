import { ALERTS } from '../../../core/operations/alerts.ts';
import { BOARDS } from '../../../core/operations/boards.ts';
import { PRICES } from '../../../core/operations/prices.ts';
import type { AlertRuleRequest } from '../../../core/protocol/alert-rules.ts';
import type { BoardItem } from '../../../core/protocol/boards.ts';
import { DEMO_PLUGS } from '../../../device-sim/demo/index.ts';
import { eventually } from '../../clients/eventually.ts';
import { callSite } from '../../clients/gateway-api.ts';

const RULES: AlertRuleRequest[] = [
  { name: 'demo-warm', label: 'Too warm (demo)', when: 'temperature > 8', forMs: 600_000, device: 'demo-cold' },
  { name: 'demo-battery', label: 'Low battery (demo)', when: 'battery low', device: 'demo-door' },
];
const PINS: BoardItem[] = [
  ...['demo-cold', 'demo-door', 'demo-air', 'demo-bed'].map((device) => ({ kind: 'tile' as const, device })),
  { kind: 'chart', device: 'demo-cold', metric: 'temperature' },
  { kind: 'bars', device: 'demo-meter', metric: 'energy' },
];
const PRICE = { metric: 'energy', from: '2020-01-01', amount: 0.28, currency: 'EUR', per: 'kWh' } as const;

/** Adds the demo's alert rules, board and prices. Each names its device, so none applies to a device that the user adds. */
export async function addExamples(data: string, signal: AbortSignal): Promise<void> {
  for (const body of RULES) await callSite({ data }, ALERTS.add, { body });
  const params = await callSite({ data }, BOARDS.add, { body: { name: 'Farm (demo)' } });
  for (const item of PINS) await callSite({ data }, BOARDS.pin, { params, body: { item } });
  // Without history, a counter is unknown until its first reading.
  for (const device of ['demo-meter', ...DEMO_PLUGS])
    await eventually(
      async () => signal.aborted || callSite({ data }, PRICES.set, { body: { ...PRICE, device } }),
      30_000,
      250,
    );
}
