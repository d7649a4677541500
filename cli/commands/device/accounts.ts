import { addDevice, firstIssue, nextIssue, removeDevice, rotateDevice } from '../../../core/accounts/index.ts';
import type { Grants } from '../../../core/auth/index.ts';
import type { Convention } from '../../../core/inputs/index.ts';
import { kindGrants } from '../../../gateway/admin/device-kinds.ts';
import { AccountAdmin, type AccountOptions, confirmRemoval, validGrants } from '../../clients/account-admin.ts';
import { type AclOptions, auditedGrants, changeAcl, grantLines } from './acl.ts';
import { type CertificateOptions, requestCertificate } from './certificate.ts';
import { writeCertificateFiles } from './certificate-files.ts';
import { type DeviceCredentials, describeCredentials } from './credentials.ts';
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
    const { endpoints } = admin;
    const issue = firstIssue(admin, device);
    const certificate = await requestCertificate(options, endpoints, { device, issue });
    const act = {
      act: 'device.add',
      details: { site: endpoints.site, device, ...auditedGrants(acl), ...audited(certificate) },
    };
    await entered(options.data, act, () =>
      addDevice(admin, device, { issue, acl, certificate: certificate?.fingerprint }),
    );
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
      rotateDevice(admin, device, { issue, certificate: certificate?.fingerprint }),
    );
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
    await entered(options.data, { act: 'device.remove', details: { site, device } }, () => removeDevice(admin, device));
    return { json: { site, device, isRemoved: true }, text: `Removed ${device}. Its history stays in the store.` };
  });
}

function audited(certificate: DeviceCredentials['certificate']): Record<string, string> {
  return certificate === undefined ? {} : { certificateExpiresAt: certificate.expiresAt };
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
