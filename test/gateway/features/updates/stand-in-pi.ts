import { derivedPassword } from '../../../../core/auth/index.ts';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { DeviceLink, SHADOW_HEARD, ShadowClient } from '../../../../core/device/link/index.ts';
import { parseWanted } from '../../../../core/device/updates/index.ts';
import { readSecrets } from '../../../../core/site/local-mesh/index.ts';
import type { TestNode } from '../../../support/in-process/index.ts';

/** Reports on programs as the shim does, but at once. It fails those named `broken…`, and refuses to go back. */
export function standInPi(node: TestNode, device: string, login = {}, area?: string) {
  let [running, reported]: [number, object] = [0, {}];
  const pi = {
    program: undefined as string | undefined,
    tried: [] as string[],
    isStuck: false,
    stop: () => link.stop(),
  };
  const shadow = new ShadowClient({
    state: () => ({ intervalMs: 600_000, ...reported }),
    saved: () => ({}),
    publish: (...message) => link.publish(...message),
    onFault: () => {},
    apply({ app = null }) {
      const wanted = parseWanted(app);
      if (typeof wanted !== 'object' || wanted.version === running) return [];
      const [{ name, version, attempt }, plain] = [wanted, wanted.name.slice('_app.'.length)];
      if (pi.tried.at(-1) !== plain) pi.tried.push(plain);
      const actual = running === 0 ? null : [`_app.${pi.program}@${running}`];
      if (pi.isStuck) reported = { app: actual, appUpdate: { name, version, attempt, state: 'trial' } };
      else if (plain.startsWith('broken') || version < running)
        reported = { app: actual, appUpdate: { name, version, attempt, state: 'returned', reason: 'No bus.' } };
      else {
        [running, pi.program] = [version, plain];
        reported = { app, appUpdate: { name, version, state: 'done', restarted: { version, stayMs: 0 } } };
      }
      link.publish('state', '{"n":1}', { qos: 1 });
      return [];
    },
  });
  const link: DeviceLink = new DeviceLink({
    site: 'home',
    device,
    username: device,
    password: derivedPassword(readSecrets(node.dataDir).siteKey, 'device', device),
    ...login,
    meta: {
      name: device,
      manufacturer: 'lattice-shim',
      model: 'linux arm64',
      software: '1',
      source: 'sensor',
      runsApps: true,
      ...(area && { area }),
    },
    brokers: [`mqtt://127.0.0.1:${node.broker(0).port}`],
    hears: SHADOW_HEARD,
    clock: systemClock,
    random: systemRandom(),
    events: {
      up() {
        link.publish('state', '{"n":0}', { qos: 1 });
        shadow.linkUp();
      },
      down() {},
      refused() {},
      heard: (kind, payload) => shadow.heard(kind, payload),
    },
  });
  link.start();
  return pi;
}
