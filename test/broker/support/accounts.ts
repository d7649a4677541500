import {
  ADMIN_USERNAME,
  accountTopic,
  derivedPassword,
  encodeAccount,
  issuedPassword,
} from '../../../core/auth/index.ts';
import { connect, SITE_KEY } from './harness.ts';

/** Revokes the device's passwords up to issue 1, and returns the password of a card flashed afterwards. */
export async function removeDevice(port: number, device: string): Promise<string> {
  const admin = await connect(port, {
    username: ADMIN_USERNAME,
    password: derivedPassword(SITE_KEY, 'operator', ADMIN_USERNAME),
  });
  const topic = accountTopic('home', device);
  const record = encodeAccount(SITE_KEY, topic, { role: 'device', issuedSince: 2, isRemoved: true, updatedMs: 1 });
  await admin.mqtt.publishAsync(topic, record, { qos: 1, retain: true });
  return issuedPassword(SITE_KEY, device, 2);
}
