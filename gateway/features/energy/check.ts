import { LatticeError, phrase } from '../../../core/base/errors/index.ts';
import { suitsRole, unitsOfRole } from '../../../core/history/energy/candidates.ts';
import { type Meter, meaningOf, meterMeaningOf } from '../../../core/history/index.ts';
import { metricOf } from '../../../core/protocol/index.ts';
import { isSumOfFlows, sumRefusal } from '../../devices/registry/index.ts';
import { factsOf, fieldsOf } from '../../history/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { siteViewOf } from '../export/site-view.ts';

type Given = Needs<'connected' | 'decoding' | 'devices' | 'settings' | 'state'>;

/** Throws USAGE unless the metric can have the role, in `givenUnit` or else in its own unit. */
export async function checkMeter(
  site: Given,
  { device, metric, role }: Meter,
  givenUnit?: string,
  mayWait = false,
): Promise<void> {
  const view = await siteViewOf(site);
  const { metrics = {} } = view.device(device) ?? {};
  let isWaiting = false;
  if (typeof metrics[metric] !== 'number') {
    const stored = [...(await fieldsOf(view, device))].flatMap(([name, isNumber]) => (isNumber ? name : []));
    const hint = stored[0] ? `Its metrics include: ${stored.slice(0, 20).join(', ')}.` : site.devices.warning([device]);
    isWaiting = !stored.includes(metric);
    const isExpected =
      (metrics[metric] ?? undefined) === undefined && (mayWait || (site.devices.isAwaited(device) && !stored[0]));
    if (isWaiting && !isExpected) throw new LatticeError('USAGE', `${device} has no counter ${metric}. ${hint}`.trim());
  }
  const entry = view.device(device);
  if (entry && isSumOfFlows(metric, entry)) throw new LatticeError('USAGE', sumRefusal(device, metric));
  const own = meaningOf(metric, factsOf(metric, view.device(device), view.setting(device, metric)));
  // A known metric may get its role before its unit is confirmed.
  const unit = givenUnit ?? (own.unit || (metricOf(metric)?.symbol ?? ''));
  if (isWaiting && !unit) return;
  if (!suitsRole(unit, role)) {
    const found = givenUnit ? `not ${unit}` : `but ${device}:${metric} has ${unit || 'none'}`;
    const advice = unit ? '' : phrase` Add --unit with the unit of its readings.`;
    throw new LatticeError(
      'USAGE',
      phrase`The role ${role} needs a unit such as ${unitsOfRole(role).join(', ')}, ${found}.${advice}`,
    );
  }
  if (own.kind !== 'measurement' && meterMeaningOf(metric, { unit, kind: 'measurement' }).kwPerUnit)
    throw new LatticeError(
      'USAGE',
      `${device}:${metric} is a counter, but ${unit} is a unit of power. If it is a power, first run \`lattice metric set DEVICE METRIC --kind measurement\`.`,
    );
}
