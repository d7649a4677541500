/* The entry point of the child process that runs the user's program. It reports failures, and leaves the consequences to the shim. */
import { registerHooks } from 'node:module';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { systemClock as clock, delay } from '../../core/base/time/index.ts';
import { loadDefinition } from '../../core/device/apps/index.ts';
import {
  type DefinitionRun,
  defaultsOf,
  defineDevice,
  failureOf,
  ignoreFramesOf,
  placeOf,
  runDefinition,
  type Settings,
  settingSchemasOf,
} from '../../core/device/definition/index.ts';
import { SECRETS_WAIT_MS } from '../../core/device/link/index.ts';
import { SettingsFile } from '../../core/device/uplink/index.ts';
import type { ShadowState } from '../../core/protocol/index.ts';
import type { ChildMessage, Request, Requests } from './messages.ts';

/** An exception in `read` skips that reading. The program has failed if it is the first reading, or after this many in a row. */
const SKIPPED_MAX = 3;
/** The site rejects a shadow report that is too large, and rollouts of the shim need that report too. */
const SETTINGS_MAX = { count: 64, bytes: 2_048 };
/** What a program gets for `lattice-mesh`, which is not installed on a Pi. */
const LIBRARY = `
export const { defineDevice, LatticeError } = globalThis[Symbol.for('lattice-mesh')];
const absent = () => { throw new Error('The shim has the connection; a program gets only defineDevice from lattice-mesh'); };
export { absent as connect, absent as history, absent as subscribe };`;
const LIBRARY_URL = 'file:///node_modules/lattice-mesh/index.mjs';

const write = process.send?.bind(process);
const send = (message: ChildMessage): unknown => write?.(message, () => {});
let device = '';
let running: DefinitionRun | undefined;
let settings: SettingsFile<Settings>;
let offsetMs = 0;
let onRecorded = (): void => {};
let skipped = SKIPPED_MAX;
let stopping: Promise<void> | undefined;

function howOf(error: unknown): string {
  if (codeOf(error) === 'DEVICE_DEFINITION_INVALID') return `failed at ${messageOf(error)}`;
  const { message } =
    codeOf(error) === 'DEVICE_CODE_FAILED' ? (error as Error) : failureOf(error, device, placeOf(error));
  return `failed${message.slice(device.length).replace(/^,/, '')}`;
}
const fail = (error: unknown): unknown => send({ type: 'failed', how: howOf(error) });

const requests: Requests = {
  async start({ file, name, settings: saved, secrets }) {
    device = name;
    const definition = await loadDefinition(file, LIBRARY_URL);
    // The site has not answered yet. If it sends any secrets meanwhile, the shim starts a new process with them.
    if (definition.secrets && secrets === undefined) await delay(clock, SECRETS_WAIT_MS);
    const defaults = defaultsOf(definition);
    if (Object.keys(defaults).length > SETTINGS_MAX.count || JSON.stringify(defaults).length > SETTINGS_MAX.bytes)
      throw new Error(`It has more than ${SETTINGS_MAX.count} settings or ${SETTINGS_MAX.bytes} bytes of them`);
    settings = SettingsFile.inMemory({
      schemas: settingSchemasOf(definition),
      defaults,
      accept: (all, changed) => running?.device.offerSettings(all, changed),
    });
    await settings.apply(saved);
    running = await runDefinition(
      definition,
      { file },
      {
        name,
        settings: () => settings.current,
        secrets,
        nowMs: () => clock.wallMs() + offsetMs,
        record: (values) =>
          new Promise((resolve) => {
            skipped = 0;
            onRecorded = resolve;
            if (process.connected) send({ type: 'reading', values });
            else resolve();
          }),
        identify: () => ({}),
        warn: fail,
        onSkipped: (error) => send({ type: ++skipped < SKIPPED_MAX ? 'skipped' : 'failed', how: howOf(error) }),
      },
    );
    const { switches, description, ownMethods: methods } = running.device;
    const fields = [...new Set([...Object.keys(definition.metrics), ...switches])];
    return {
      fields,
      metrics: description.metrics ?? {},
      switches,
      methods,
      secrets: definition.secrets,
      settings: settings.current as ShadowState,
    };
  },
  run: () => running?.start(),
  ping(givenMs) {
    offsetMs = givenMs;
  },
  recorded: () => onRecorded(),
  call: async (method, params) => running?.methods[method]?.prepare(params, { id: '', method, params })(),
  async settings(desired) {
    const refused = await settings.apply(desired);
    running?.applySettings();
    return { refused, saved: settings.saved, current: settings.current as ShadowState };
  },
  async stop() {
    stopping ??= running?.stop();
    await stopping;
    return running?.device.areSwitchesOff ?? false;
  },
};

// A data: URL would not serve `require`.
registerHooks({
  load: (url, context, next) =>
    url === LIBRARY_URL ? { format: 'module', source: LIBRARY, shortCircuit: true } : next(url, context),
});
ignoreFramesOf(import.meta.filename);
Object.assign(globalThis, { [Symbol.for('lattice-mesh')]: { defineDevice, LatticeError } });
// Some packages report to their process manager if they find this.
Object.assign(process, { send: undefined });
process.on('uncaughtException', fail);
// systemd signals all of the service's processes at once, and the shim then stops this one in order.
process.on('SIGTERM', () => {});
process.on('disconnect', () => {
  onRecorded();
  void requests.stop().finally(() => process.kill(0, 'SIGKILL'));
});
process.on('message', async ({ id, name, args }: Request) => {
  try {
    send({ type: 'response', id, result: await Reflect.apply(requests[name], undefined, args) });
  } catch (error) {
    if (name === 'start') fail(error);
    else send({ type: 'response', id, error: { code: codeOf(error), message: messageOf(error) } });
  }
});
