import type { Automation, AutomationEvent, SwitchView } from '../../../../../core/protocol/automations/automations.ts';
import {
  factText,
  faultsText,
  type Lookup,
  warningText,
} from '../../../../../core/protocol/wording/automation-text.ts';
import type { DeviceList, Problem } from '../../../model/types.ts';
import { plainText } from '../../errors.ts';
import { withUnit } from '../../format.ts';
import { useApi } from '../../hooks.ts';
import { labelIn, unitIn } from '../../units.ts';
import { type Rows, sensorOf } from './form.ts';

/** Finds the labels and the viewer's units for the wording of facts. */
const lookupIn =
  (rows: Rows): Lookup =>
  (sensor, metric) => {
    const { row, states } = sensorOf({ sensor, metric }, rows);
    const text = (value: number | boolean) => withUnit(metric, value, unitIn(row, metric), states);
    return row && { name: row.name, label: labelIn(row, metric), text };
  };

export function reasonText({ reasonFact }: Pick<AutomationEvent, 'reasonFact'>, rows: Rows): string {
  return factText(reasonFact, lookupIn(rows));
}

export function problemText({ problemFacts }: Pick<SwitchView, 'problemFacts'>, rows: Rows): string | undefined {
  return problemFacts && faultsText(problemFacts, lookupIn(rows));
}

export function warningTexts({ warningFacts = [] }: Partial<Pick<Automation, 'warningFacts'>>, rows: Rows): string[] {
  return warningFacts.map((fact) => {
    const text = warningText(fact, lookupIn(rows));
    // Text that arrives ready-made was written for the command line.
    return 'text' in fact ? plainText(text) : text;
  });
}

/** Whether the automation waits for a user to resume it. */
export function needsResume({ isPaused, problemFacts = [] }: Automation): boolean {
  return isPaused || problemFacts.some(({ kind }) => kind === 'lockedOut' || kind === 'stopped');
}

/** Shows a site problem. An automation's faults are worded with labels, for which it loads only the devices that they name. */
export function ProblemText({ text, faults = [] }: Pick<Problem, 'text' | 'faults'>) {
  const ids = new Set<string>();
  faultsText(faults, (device) => void ids.add(device));
  const rows =
    useApi<DeviceList>(ids.size > 0 ? `/api/devices?ids=${encodeURIComponent([...ids].join())}` : undefined).data
      ?.rows ?? [];
  return faults.length > 0 ? faultsText(faults, lookupIn(rows)).replace(/\.?$/, '.') : text;
}
