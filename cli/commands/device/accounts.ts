import { addDevice, type IssueOptions, removeDevice, rotateDevice } from '../../../core/accounts/index.ts';
import type { Grants } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { type Convention, type HttpKindName, isHttpKind } from '../../../core/inputs/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { isLabel } from '../../../core/protocol/devices/device-labels.ts';
import { kindGrants } from '../../../gateway/admin/device-kinds.ts';
import { AccountAdmin, type AccountOptions, confirmRemoval, validGrants } from '../../clients/account-admin.ts';
import { ownName, ownNameIn, renamedDevices, warnOfUses } from '../../clients/device-names.ts';
import { type AclOptions, auditedGrants, changeAcl, grantLines } from './acl.ts';
import { type CertificateOptions, type DeviceCertificate, requestCertificate } from './certificate.ts';
import { writeCertificateFiles } from './certificate-files.ts';
import { type DeviceCredentials, describeCredentials } from './credentials.ts';
import { newName } from './labels.ts';
import { assertDevice } from './list.ts';
import type { Audited } from './lock-out.ts';

export function deviceAdd(
  given: string,
  options: AccountOptions & CertificateOptions & Partial<Grants> & { kind?: Convention | HttpKindName },
  audited: Audited,
): Promise<number> {
  const { kind } = options;
  const httpKind = httpKindOf(kind, options);
  const grantsOf = (name: string) => validGrants(options, kind ? kindGrants(kind, name) : {});
  if (!isLabel(given)) grantsOf(given);
  return AccountAdmin.run(
    options,
    async (admin) => {
      const device = await newName(admin.endpoints, given, grantsOf);
      await admin.load([device]);
      const acl = grantsOf(device);
      const act = { act: DEVICES.add.audit, details: auditedGrants(acl) };
      const own = await ownName(options, device, true);
      const kept = admin.directory.records.get(device)?.isRemoved
        ? ' It has the history, label and location of the removed one, if any.'
        : '';
      const issued = await addDevice(admin, device, {
        acl,
        ownName: own,
        kind,
        httpKind,
        ...issueOptions(admin, device, options, audited, act),
      });
      return credentials(admin, `Added the device ${device}.${kept}${grantLines(acl)}`, { device, kind, ...issued });
    },
    {},
  );
}

export function deviceAcl(device: string, options: AclOptions, audited: Audited): Promise<number> {
  return AccountAdmin.run(
    options,
    async (admin) => {
      await assertDevice(admin, device);
      return changeAcl(admin, await ownName(options, device), options, audited);
    },
    {},
  );
}

export function deviceRotate(
  name: string,
  options: AccountOptions & CertificateOptions,
  audited: Audited,
): Promise<number> {
  return AccountAdmin.run(
    options,
    async (admin) => {
      await assertDevice(admin, name);
      const device = await ownName(options, name);
      await admin.load([device]);
      const act = { act: DEVICES.rotate.audit, details: {} };
      const kind = httpKindOf(admin.directory.records.get(device)?.httpKind, options);
      const issued = await rotateDevice(admin, device, issueOptions(admin, device, options, audited, act));
      if (kind)
        return credentials(admin, `${device} has a new URL; the earlier one is revoked.`, { device, kind, ...issued });
      if (admin.directory.records.get(device)?.poll !== undefined && issued.certificate === undefined)
        return {
          json: { site: admin.site, device, isPolled: true },
          text: `${name} is polled under a new password, which only the site needs; earlier ones are revoked.`,
        };
      const headline = `${device} has a new password${issued.certificate ? ' and certificate' : ''}; its earlier passwords and certificates are revoked.`;
      return credentials(admin, headline, { device, ...issued });
    },
    {},
  );
}

export function deviceRemove(
  device: string,
  options: AccountOptions & { yes: boolean },
  audited: Audited,
): Promise<number> {
  return AccountAdmin.run(
    options,
    async (admin) => {
      const { site } = admin.endpoints;
      const renamed = await renamedDevices(admin.endpoints);
      const own = ownNameIn(renamed, device);
      if ((renamed.get(own) ?? own) !== device)
        throw new LatticeError('ACCOUNT_NOT_FOUND', `${device} is now named ${renamed.get(own)}.`);
      await admin.load([own]);
      // Skips the existence check if the device has a record, even a removed one, so that an interrupted removal can be repeated.
      if (admin.directory.records.get(own)?.role !== 'device') await assertDevice(admin, device);
      await warnOfUses(options, { devices: device, remove: 'true' });
      await confirmRemoval(device, options.yes);
      await audited(options.data, { act: DEVICES.remove.audit, details: { site, device } }, () =>
        removeDevice(admin, own),
      );
      return { json: { site, device, isRemoved: true }, text: `Removed ${device}. Its history stays in the store.` };
    },
    {},
  );
}

function httpKindOf(kind: string | undefined, { certificate }: CertificateOptions): HttpKindName | undefined {
  if (!isHttpKind(kind)) return undefined;
  if (certificate)
    throw new LatticeError('USAGE', `The kind ${kind} logs in by its URL, so it takes no --certificate.`);
  return kind;
}

function issueOptions(
  { endpoints }: AccountAdmin,
  device: string,
  options: CertificateOptions,
  audited: Audited,
  { act, details }: Parameters<Audited>[1],
): IssueOptions<DeviceCertificate> {
  return {
    audit: (more, action) => audited(options.data, { act, details: { ...more, ...details } }, action),
    certify: (issue) => requestCertificate(options, endpoints, { device, issue }),
  };
}

async function credentials(
  { endpoints, keys }: AccountAdmin,
  headline: string,
  issued: Omit<DeviceCredentials, 'password'> & { issue: number },
): Promise<{ json: unknown; text: string }> {
  const { device, issue, certificate } = issued;
  const password = await keys.devicePassword(device, issue);
  if (certificate?.files) await writeCertificateFiles(certificate.files, certificate);
  return describeCredentials(endpoints, headline, { ...issued, password });
}
