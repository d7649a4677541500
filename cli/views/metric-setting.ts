import { METRIC_OPTIONS, type MetricSetting } from '../../core/protocol/index.ts';

/** For example `offset -0.7, label "Cellar"`. Empty if nothing is set. */
export function settingText(setting: MetricSetting): string {
  const set = METRIC_OPTIONS.filter((option) => setting[option] !== undefined);
  return set.map((option) => `${option} ${JSON.stringify(setting[option])}`).join(', ');
}
