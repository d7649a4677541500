import { derivedPassword } from '../core/auth/index.ts';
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
