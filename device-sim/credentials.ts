import { derivedPassword } from '../core/auth/index.ts';
import { siteArtifactKey } from '../core/device/artifacts/index.ts';
import { DeviceLogin } from '../core/device/link/index.ts';
import type { Scenario } from './scenario.ts';

export interface Credentials {
  username?: string;
  password?: string;
}

/** Who a device is to the brokers: whoever the scenario says, or itself, with the password that follows from the site's key. */
export function deviceCredentials(scenario: Scenario, device: string, hasDialect = false): Credentials {
  // A derived login has no ACL for another firmware's topics.
  return common(scenario) ?? (hasDialect ? scenario.dialectLogin : undefined) ?? derived(scenario, 'device', device);
}

/** Its credentials and release keys. They follow a rotation of the site key for as long as the simulator runs. */
export function deviceLogin(scenario: Scenario, device: string, hasDialect: boolean): DeviceLogin {
  const { siteKey, updates } = scenario;
  const ofSite = updates && siteKey !== undefined ? [siteArtifactKey(siteKey).publicKey] : [];
  const releaseKeys = [...ofSite, ...(updates?.keys ?? [])];
  return new DeviceLogin({ ...deviceCredentials(scenario, device, hasDialect), releaseKeys });
}

/** Whoever may hear all devices. */
export function subscriberCredentials(scenario: Scenario, name: string): Credentials {
  return common(scenario) ?? derived(scenario, 'console', name);
}

function common({ username, password }: Scenario): Credentials | undefined {
  return username !== undefined && password !== undefined ? { username, password } : undefined;
}

function derived({ siteKey }: Scenario, role: 'device' | 'console', username: string): Credentials {
  return siteKey === undefined ? {} : { username, password: derivedPassword(siteKey, role, username) };
}
