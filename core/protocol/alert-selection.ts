import type { AlertRule } from './alert-rules.ts';

/** The devices that a rule covers, such as "freezer-*, fridge in Barn except freezer-9". */
export function selectionText(rule: Pick<AlertRule, 'device' | 'devices' | 'exclude' | 'locations'>): string {
  const { device, devices = [device], exclude = [], locations = [] } = rule;
  const places = locations.length > 0 ? ` in ${locations.join(' or ')}` : '';
  return `${devices.join(', ')}${places}${exclude.length > 0 ? ` except ${exclude.join(', ')}` : ''}`;
}
