import { printResult, table } from '../../../core/base/command/output.ts';
import { retiredText } from '../../../core/history/energy/text.ts';
import { type Meter, meterId, meterKeyOf, type Role } from '../../../core/history/meters.ts';
import { METERS } from '../../../core/operations/energy.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = { data: string; json: boolean; parent?: string; unit?: string; retired?: string };

export async function listMeters(options: Options): Promise<number> {
  return print(options, await callSite(options, METERS.list));
}

export async function setMeter(options: Options, id: string, role: string): Promise<number> {
  const body = {
    ...meterKeyOf(id),
    role: role as Role,
    unit: options.unit,
    retired: options.retired,
    parent: options.parent ? meterKeyOf(options.parent) : undefined,
  };
  return print(options, await callSite(options, METERS.set, { body }));
}

export async function removeMeter(options: Options, id: string): Promise<number> {
  return print(options, await callSite(options, METERS.remove, { body: meterKeyOf(id) }));
}

function print({ json }: Options, result: { meters: Meter[] }): number {
  const rows = result.meters.map((meter) => [
    meterId(meter),
    meter.role + retiredText(meter.retired),
    meter.parent ? meterId(meter.parent) : '',
  ]);
  return printResult(json, result, rows.length > 0 ? table(['METER', 'ROLE', 'PARENT'], rows) : 'No meter has a role.');
}
