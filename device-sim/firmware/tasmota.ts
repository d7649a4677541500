import type { ForeignTopics } from '../../core/device/link/index.ts';
import type { Values } from '../../core/protocol/index.ts';
import type { Board, Firmware, Send } from './firmware.ts';

/* https://tasmota.github.io/docs/Commands/#control */

const FIELDS = new Map<string, [sensor: string, field: string]>([
  ['temperature', ['BME280', 'Temperature']],
  ['humidity', ['BME280', 'Humidity']],
  ['pressure', ['BME280', 'Pressure']],
  ['co2', ['MHZ19B', 'CarbonDioxide']],
  ['illuminance', ['BH1750', 'Illuminance']],
  ['battery', ['LC709203F', 'Battery']],
  ['power', ['ENERGY', 'Power']],
  ['voltage', ['ENERGY', 'Voltage']],
  ['current', ['ENERGY', 'Current']],
  ['energy', ['ENERGY', 'Total']],
]);

/** How often the relays' states are repeated, as with `TelePeriod 60`. */
const STATE_INTERVAL_MS = 60_000;

export const tasmota = { topics, encode, firmware };

function topics(device: string): ForeignTopics {
  const [state, availability] = [`tele/${device}/SENSOR`, `tele/${device}/LWT`];
  return { state, availability, online: 'Online', offline: 'Offline', filters: [`cmnd/${device}/+`] };
}

function encode(tsMs: number, values: Values, switches?: Board['switches']): string {
  // biome-ignore lint/style/noRestrictedGlobals: formats the given time and reads no clock
  const json: Record<string, unknown> = { Time: `${new Date(tsMs).toISOString().slice(0, 19)}+00:00` };
  for (const [metric, value] of Object.entries(values)) {
    if (switches?.has(metric)) continue;
    const [sensor = metric, field] = FIELDS.get(metric) ?? [];
    json[sensor] = field === undefined ? value : { ...(json[sensor] as object), [field]: value };
  }
  return JSON.stringify({ ...json, PressureUnit: 'hPa', TempUnit: 'C' });
}

/** Obeys `Power` and `TimedPower`. The switches are relays 1, 2 and so on. */
function firmware(device: string, board: Board): Firmware {
  const relays = [...board.switches].map(([name, isOn], at) => ({
    name,
    isOn,
    key: board.switches.size > 1 ? `POWER${at + 1}` : 'POWER',
    timer: undefined as { cancel(): void } | undefined,
  }));
  let stateMs: number | undefined;
  type Relay = (typeof relays)[number];
  const tell = ({ key, isOn = true }: Relay, send: Send): void => {
    send(`stat/${device}/RESULT`, JSON.stringify({ [key]: isOn ? 'ON' : 'OFF' }));
    send(`stat/${device}/${key}`, isOn ? 'ON' : 'OFF');
  };
  const set = (relay: Relay, isOn: boolean, send: Send): void =>
    board.setSwitch(relay.name, isOn, () => tell(Object.assign(relay, { isOn }), send));
  const stateOf = (word: string, { isOn = true }: Relay): boolean | undefined =>
    /^(?:toggle|2)$/i.test(word)
      ? !isOn
      : /^(?:on|1|true)$/i.test(word) || (/^(?:off|0|false)$/i.test(word) ? false : undefined);
  const power = (relay: Relay, text: string, send: Send): void => {
    const isOn = stateOf(text, relay);
    if (isOn === undefined) tell(relay, send);
    else set(relay, isOn, send);
  };
  /** The argument is `MS` or `MS,STATE`. Without one, the timer is cancelled. */
  const timedPower = (relay: Relay, text: string, send: Send): void => {
    const [delay, word = 'on'] = text.split(/\s*,\s*/);
    const isOn = stateOf(word, relay);
    relay.timer?.cancel();
    if (!(Number(delay) > 0) || isOn === undefined) return;
    set(relay, isOn, send);
    relay.timer = board.setTimer(Number(delay), () => set(relay, !isOn, send));
  };
  return {
    topics: topics(device),
    encode: (tsMs, values) => encode(tsMs, values, board.switches),
    storedNames: new Map(relays.map(({ name }, at) => [name, at === 0 ? 'relay' : `relay_${at + 1}`])),
    onConnect(send) {
      for (const relay of relays) if (relay.isOn !== undefined) tell(relay, send);
    },
    onReading(values, send, tsMs) {
      for (const relay of relays) {
        const isOn = values[relay.name];
        if (typeof isOn === 'boolean' && isOn !== relay.isOn) tell(Object.assign(relay, { isOn }), send);
      }
      stateMs ??= tsMs;
      if (Math.abs(tsMs - stateMs) < STATE_INTERVAL_MS) return;
      stateMs = tsMs;
      const states = relays.flatMap(({ key, isOn }) => (isOn === undefined ? [] : [[key, isOn ? 'ON' : 'OFF']]));
      if (states.length > 0) send(`tele/${device}/STATE`, JSON.stringify(Object.fromEntries(states)));
    },
    onMessage(topic, payload, send) {
      const [, command, index] = /\/(power|timedpower)(\d*)$/i.exec(topic) ?? [];
      const chosen = command === undefined ? [] : relays.filter((_, at) => [0, at + 1].includes(Number(index || 1)));
      if (chosen.length === 0) send(`stat/${device}/RESULT`, '{"Command":"Unknown"}');
      const obey = command?.toLowerCase() === 'power' ? power : timedPower;
      for (const relay of chosen) obey(relay, Buffer.from(payload).toString().trim(), send);
    },
  };
}
