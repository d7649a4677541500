import { loginPassword } from '../core/auth/index.ts';
import { siteArtifactKey } from '../core/device/artifacts/index.ts';
import { DeviceLogin } from '../core/device/link/index.ts';
import type { Scenario } from './scenario.ts';

export interface Credentials {
  username?: string;
  password?: string;
}

/** The scenario's shared account, or else the device's own login derived from the site key. */
function deviceCredentials(scenario: Scenario, device: string, hasDialect = false): Credentials {
  // A device that emulates other firmware uses `dialectLogin`, since a derived login has no ACL for that firmware's topics.
  return common(scenario) ?? (hasDialect ? scenario.dialectLogin : undefined) ?? derived(scenario, 'device', device);
}

/** A device's credentials and release keys, which follow site key rotations while the simulator runs. */
export function deviceLogin(scenario: Scenario, device: string, hasDialect: boolean): DeviceLogin {
  const { siteKey, updates } = scenario;
  const ofSite = updates && siteKey !== undefined ? [siteArtifactKey(siteKey).publicKey] : [];
  const releaseKeys = [...ofSite, ...(updates?.keys ?? [])];
  return new DeviceLogin({ ...deviceCredentials(scenario, device, hasDialect), releaseKeys });
}

export function subscriberCredentials(scenario: Scenario, name: string): Credentials {
  return common(scenario) ?? derived(scenario, 'console', name);
}

function common({ username, password }: Scenario): Credentials | undefined {
  return username !== undefined && password !== undefined ? { username, password } : undefined;
}

function derived({ siteKey }: Scenario, role: 'device' | 'console', username: string): Credentials {
  return siteKey === undefined ? {} : { username, password: loginPassword(siteKey, role, username) };
}
