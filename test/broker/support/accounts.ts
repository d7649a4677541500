import {
  type AccountRecord,
  ADMIN_USERNAME,
  accountTopic,
  encodeAccount,
  issuedPassword,
  loginPassword,
} from '../../../core/auth/index.ts';
import { connect, SITE_KEY } from './harness.ts';

/** Revokes the device's passwords issued up to time 1, and returns a newer one, as on an SD card flashed afterwards. */
export async function removeDevice(port: number, device: string): Promise<string> {
  await (await accountWriter(port))(device, { issuedSince: 2, isRemoved: true });
  return issuedPassword(SITE_KEY, device, 2);
}

let updatedMs = 1;

/** Connects to each broker as the account commands do. Returns a function that writes an account record to all of them. */
export async function accountWriter(
  ...ports: number[]
): Promise<(name: string, record: Partial<AccountRecord>) => Promise<void>> {
  const login = { username: ADMIN_USERNAME, password: loginPassword(SITE_KEY, 'operator', ADMIN_USERNAME) };
  const admins = await Promise.all(ports.map((port) => connect(port, login)));
  return async (name, record) => {
    const topic = accountTopic('home', name);
    const payload = encodeAccount(SITE_KEY, topic, {
      role: 'device',
      isRemoved: false,
      updatedMs: ++updatedMs,
      ...record,
    });
    await Promise.all(admins.map(({ mqtt }) => mqtt.publishAsync(topic, payload, { qos: 1, retain: true })));
  };
}
