import { metricOf } from '../metrics.ts';

/* Display text for metric names and boolean states, shared by the gateway, the reports and the console's browser code. */

/** The display spellings of abbreviations, and of words that firmware runs together, keyed by their lowercase form in metric names. */
const WORDS = new Map([
  ['linkquality', 'link quality'],
  ...['RSSI', 'SNR', 'LQI', 'CPU', 'RAM', 'MQTT', 'VOC', 'CO2', 'UV', 'Wi-Fi'].map(
    (word) => [word.toLowerCase().replace('-', ''), word] as const,
  ),
]);

const wordsOf = (metric: string): string[] => metric.split(/[_./]+|(?<=\p{Ll}{2})(?=\p{Lu})/u).filter(Boolean);

/** A metric's name in sentence case, however the device spells it: `energy_today`, `soilMoisture`, `DS18B20-1.temperature`. */
export function metricLabel(metric: string): string {
  const row = /[./]/.test(metric.replace(/\.\d+$/, '')) ? undefined : metricOf(metric);
  if (row !== undefined) return `${row.label} ${/[_.](\d+)$/.exec(metric)?.[1] ?? ''}`.trimEnd();
  const text = wordsOf(metric.replace(/^binary_sensor\./, ''))
    .map((word) => WORDS.get(word.toLowerCase()) ?? (/^\p{Lu}\p{Ll}+$/u.test(word) ? word.toLowerCase() : word))
    .join(' ');
  // A first word with capitals of its own, such as pH, keeps its spelling.
  return text.replace(/^\p{Ll}(?!\p{Lu})/u, (first) => first.toUpperCase()) || metric;
}

/**
 * Each row has the words for true and false, the Home Assistant device classes that use those words, and the metric name endings that imply
 * them. `lock` and `light` are not listed as endings, since their meaning differs between makers.
 * https://www.home-assistant.io/integrations/binary_sensor/#device-class
 */
const STATES: [states: string, classes: string, endings?: string][] = [
  ['open/closed', 'door garage_door opening window', 'door window open opened'],
  ['closed/open', '', 'closed'],
  ['wet/dry', 'moisture', 'water_leak flood wet moisture rain'],
  ['detected/clear', 'carbon_monoxide gas motion smoke', 'carbon_monoxide gas motion smoke presence gas_leak'],
  ['detected/clear', 'sound tamper vibration', 'tamper vibration'],
  ['wet/dry', '', 'leak'],
  ['occupied/clear', 'occupancy', 'occupancy'],
  ['low/normal', 'battery'],
  ['yes/no', '', 'battery_low low_battery battery_ok'],
  ['charging/not charging', 'battery_charging'],
  ['cold/normal', 'cold'],
  ['hot/normal', 'heat'],
  ['connected/disconnected', 'connectivity'],
  ['light/dark', 'light'],
  ['unlocked/locked', 'lock'],
  ['moving/stopped', 'moving'],
  ['running/stopped', 'running'],
  ['plugged in/unplugged', 'plug'],
  ['home/away', 'presence'],
  ['faulty/OK', 'problem'],
  ['unsafe/safe', 'safety'],
  ['available/up to date', 'update'],
];

/** The states that a Home Assistant binary sensor's device class declares, such as `open/closed`. */
export function statesOfClass(deviceClass: string): string | undefined {
  return STATES.find(([, classes]) => deviceClass !== '' && classes.split(' ').includes(deviceClass))?.[0];
}

function statesOfName(metric: string): string | undefined {
  // zigbee2mqtt's `contact` is true while closed. Elsewhere, as in `binary_sensor.door_contact`, it may mean either.
  if (/^contact(?:_l?\d+)?$/.test(metric)) return 'closed/open';
  const name = `_${wordsOf(metric).join('_')}`.toLowerCase().replace(/_?\d+$/, '');
  // These words make the name's ending unreliable: `relay_door`, for example, says whether a relay is on, not whether the door is open.
  if (/_(?:switch|relay|light|fan|state|not?)_/.test(name)) return undefined;
  return STATES.find(([, , endings]) => endings?.split(' ').some((ending) => name.endsWith(`_${ending}`)))?.[0];
}

/**
 * The word to show for a boolean value. `states` holds the words for true and false, such as `open/closed`. Without `states`, the words are
 * guessed from the metric's name, and default to on and off.
 */
export function stateWord(metric: string, isOn: boolean, states?: string): string {
  const [on = 'on', off = 'off'] = (states ?? statesOfName(metric))?.split('/') ?? [];
  return isOn ? on : off;
}

/** The word for a boolean, or for 0 or 1 if the metric has `states`; undefined for any other value. */
export function valueWord(metric: string, value: unknown, states?: string): string | undefined {
  const isState = typeof value === 'boolean' || (states !== undefined && (value === 0 || value === 1));
  return isState ? stateWord(metric, Boolean(value), states) : undefined;
}

/** Names a switch by its device, and by its output's label unless that is the usual one for a plug's only output. */
export const outputText = (name: string, label: string): string =>
  /^(Relay|State|)$/.test(label) ? name : `${name} (${label})`;
