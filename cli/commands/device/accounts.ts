import type { AccountRecord, Grants } from '../../../core/auth/index.ts';
import type { Convention } from '../../../core/inputs/index.ts';
import { discoveryFilters, MESH_ROOT, meshTopic } from '../../../core/protocol/index.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import { AccountAdmin, type AccountOptions, confirmRemoval, validGrants } from '../../clients/account-admin.ts';
import { type AclOptions, auditedGrants, changeAcl, grantLines } from './acl.ts';
import { type CertificateOptions, requestCertificate } from './certificate.ts';
import { writeCertificateFiles } from './certificate-files.ts';
import { type DeviceCredentials, describeCredentials } from './credentials.ts';
import { kindGrants } from './kinds.ts';
import { assertDevice } from './list.ts';
import type { Entered } from './lock-out.ts';

export function deviceAdd(
  device: string,
  options: AccountOptions & CertificateOptions & Partial<Grants> & { kind?: Convention },
  entered: Entered,
): Promise<number> {
  const { kind } = options;
  const acl = validGrants(options, kind ? kindGrants(kind, device) : {});
  return AccountAdmin.run(options, async (admin) => {
    admin.assertAvailable(device);
    const { directory, endpoints } = admin;
    const issue = Math.max(
      nowS(),
      directory.records.get(device)?.issuedSince ?? 0,
      directory.lockOuts.get(device) ?? 0,
    );
    const certificate = await requestCertificate(options, endpoints, { device, issue });
    const act = {
      act: 'device.add',
      details: { site: endpoints.site, device, ...auditedGrants(acl), ...audited(certificate) },
    };
    await entered(options.data, act, () =>
      admin.write(device, { role: 'device', isRemoved: false, issue, acl, certificate: certificate?.fingerprint }),
    );
    await untilIssue(issue);
    return credentials(admin, issue, `Added the device ${device}.${grantLines(acl)}`, { device, certificate, kind });
  });
}

export function deviceAcl(device: string, options: AclOptions, entered: Entered): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    await assertDevice(admin, device);
    return changeAcl(admin, device, options, entered);
  });
}

export function deviceRotate(
  device: string,
  options: AccountOptions & CertificateOptions,
  entered: Entered,
): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    await assertDevice(admin, device);
    const issue = nextIssue(admin, device);
    const certificate = await requestCertificate(options, admin.endpoints, { device, issue });
    const act = { act: 'device.rotate', details: { site: admin.endpoints.site, device, ...audited(certificate) } };
    await entered(options.data, act, () =>
      revoke(admin, device, issue, { isRemoved: false, certificate: certificate?.fingerprint }),
    );
    await untilIssue(issue);
    const headline = `${device} has a new password${certificate ? ' and certificate' : ''}; its earlier passwords and certificates are revoked.`;
    return credentials(admin, issue, headline, { device, certificate });
  });
}

export function deviceRemove(
  device: string,
  options: AccountOptions & { yes: boolean },
  entered: Entered,
): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    const { site } = admin.endpoints;
    // An interrupted removal can be repeated.
    if (admin.directory.records.get(device)?.role !== 'device') await assertDevice(admin, device);
    await confirmRemoval(device, options.yes);
    await entered(options.data, { act: 'device.remove', details: { site, device } }, async () => {
      const issue = nextIssue(admin, device);
      await revoke(admin, device, issue, { isRemoved: true, certificate: undefined });
      const retained = await admin.retained([`${MESH_ROOT}/${site}/${device}/#`, ...discoveryFilters(site, device)]);
      const topics = new Set(retained.flatMap((messages) => [...messages.keys()]));
      await Promise.all([...topics].map((topic) => admin.publish(topic, '', true)));
      // At each broker, so that it queues behind the device's last readings on every path to a gateway.
      await admin.publish(meshTopic(site, device, 'removed'), '{}', false);
      await untilIssue(issue);
    });
    return { json: { site, device, isRemoved: true }, text: `Removed ${device}. Its history stays in the store.` };
  });
}

/** An issue number above that of every password and certificate so far. */
function nextIssue({ directory: { records, lockOuts } }: AccountAdmin, device: string): number {
  return Math.max(nowS(), records.get(device)?.issue ?? 0, lockOuts.get(device) ?? 0) + 1;
}

/** Revokes the passwords and certificates with a lower issue number. */
async function revoke(
  admin: AccountAdmin,
  device: string,
  issue: number,
  change: Pick<AccountRecord, 'isRemoved' | 'certificate'>,
): Promise<void> {
  await admin.write(device, { ...change, role: 'device', issue, issuedSince: issue });
}

function audited(certificate: DeviceCredentials['certificate']): Record<string, string> {
  return certificate === undefined ? {} : { certificateExpiresAt: certificate.expiresAt };
}

function nowS(): number {
  return Math.floor(systemClock.wallMs() / 1_000);
}

/** Issue numbers are Unix seconds, and `flash` and `lock-out` take theirs from the clock: it has to catch up first. */
function untilIssue(issue: number): Promise<void> {
  return delay(systemClock, Math.min(2_000, Math.max(0, issue * 1_000 - systemClock.wallMs())));
}

async function credentials(
  { endpoints, keys }: AccountAdmin,
  issue: number,
  headline: string,
  issued: Omit<DeviceCredentials, 'password'>,
): Promise<{ json: unknown; text: string }> {
  const { device, certificate } = issued;
  const password = await keys.devicePassword(device, issue);
  if (certificate?.files) await writeCertificateFiles(certificate.files, certificate);
  return describeCredentials(endpoints, headline, { ...issued, password });
}
