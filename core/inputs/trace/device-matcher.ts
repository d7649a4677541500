import { ADMIN_USERNAME, isProcessName } from '../../auth/index.ts';
import { deviceId, MESH_ROOT } from '../../protocol/index.ts';
import type { InputRouter } from '../index.ts';

export interface Subject {
  site: string;
  device: string;
}

/** Decides from a topic and an account, without decoding the payload, whether a message is a device's. */
export class DeviceMatcher {
  readonly #site: string;
  readonly #routeOf: InputRouter;

  constructor(site: string, routeOf: InputRouter) {
    this.#site = site;
    this.#routeOf = routeOf;
  }

  /** Whether the message is the device's. A hub's message matches both the hub and the device in its topic, as `lamp` or `hub.lamp`. */
  matches({ site, device }: Subject, topic: string, account: string): boolean {
    if (site === this.#site && account === device) return true;
    if (topic.startsWith(`${MESH_ROOT}/`)) {
      const [, , ofSite, name = ''] = topic.split('/', 4);
      return ofSite === site && deviceId(name) === device;
    }
    const isMeshProcess = account === '' || (isProcessName(account) && account !== ADMIN_USERNAME);
    if (site !== this.#site || isMeshProcess) return false;
    const prefix = account.replace(/^\$/, '_');
    return this.#namesIn(topic).some((name) => deviceId(name) === device || deviceId(`${prefix}.${name}`) === device);
  }

  /** The accounts that may publish for a device: its own, and `hub` for `hub.lamp`. */
  accountsOf({ site, device }: Subject): string[] {
    if (site !== this.#site) return [];
    return [device, ...Array.from(device.matchAll(/\./g), ({ index }) => device.slice(0, index))];
  }

  #namesIn(topic: string): string[] {
    const route = this.#routeOf(topic);
    if (route === undefined) return topic.split('/');
    const { name, path = '', device } = route.captures;
    // Try the path with and without its last level, because a zigbee2mqtt name may have slashes and be followed by an attribute.
    if (route.input === 'zigbee2mqtt') return [path, path.replace(/\/[^/]*$/, '')];
    return [name ?? route.key, device ?? route.key];
  }
}
