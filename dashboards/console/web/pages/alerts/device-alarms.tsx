import { useState } from 'preact/hooks';
import { amountAs } from '../../../../../core/protocol/amounts.ts';
import { selects } from '../../../../../core/protocol/devices/selector.ts';
import { withAttributes } from '../../../../../core/protocol/units/attributes.ts';
import { COMPARISON, unquoted } from '../../../../../core/protocol/units/conditions.ts';
import { displayUnit } from '../../../../../core/protocol/units/display.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { useAlerts } from '../../alerts.tsx';
import { reloadCharts } from '../../chart/index.ts';
import { useIsOperator } from '../../session.ts';
import { useSite } from '../../site.ts';
import { unitIn } from '../../units.ts';
import { type About, RuleDialog } from './rule-form.tsx';
import { SILENT } from './suggestions.ts';
import { factsIn, sentenceOf } from './wording.ts';

/** A button on a tile or a chart that opens the dialog for a new alert rule. */
export function AlarmButton(about: About) {
  const [isOpen, setOpen] = useState(false);
  if (!useIsOperator()) return null;
  return (
    <>
      <button type="button" class="quiet" onClick={() => setOpen(true)}>
        New alarm
      </button>
      {isOpen && <RuleDialog about={about} onSaved={reloadCharts} onClose={() => setOpen(false)} />}
    </>
  );
}

/** Shows the limits of the rules that cover a device. A limit on `metric` is shown without the metric's label. */
export function AlarmLimits({ row, metric, isOnly }: { row: DeviceRow; metric: string | undefined; isOnly?: boolean }) {
  const [rules = [], site] = [useAlerts().data?.rules, useSite()];
  const limits = rules.flatMap(({ when: given, devices = [], exclude = [], locations = [], where }) => {
    // A hub's own rules say nothing about a connected site's device of the same name.
    if (site !== undefined || row.isAway || !selects({ devices, exclude, locations, where }, row.id, factsIn(row)))
      return [];
    const subject = unquoted(COMPARISON.exec(given)?.[1] ?? '').replace(/^any /, '');
    const { symbol } = displayUnit('metric', subject, unitIn(row, subject));
    const when = withAttributes(given, row.attributes, (amount) => amountAs(amount, symbol));
    if (when === undefined) return [];
    const plain = when.replace(/^any /, '');
    const read = unquoted(COMPARISON.exec(plain)?.[1] ?? '');
    if (isOnly && read !== metric) return [];
    // Shows a "not reporting" rule only if it names this device. A rule that covers all devices would add the same text to every tile.
    if (when === SILENT) return devices.includes(row.id) ? 'not reporting' : [];
    if (!Object.hasOwn(row.values, read) || (plain !== when && row.roles?.[read] === 'diagnostic')) return [];
    return sentenceOf(when, [row])?.replace(read === metric ? /^.* is / : /^Any /, '') ?? [];
  });
  return limits.length > 0 ? <span class="alarm-limits">Alarm when {[...new Set(limits)].join(' or ')}</span> : null;
}
