import { resolve } from 'node:path';
import { type Grants, validGrants } from '../../../core/auth/index.ts';
import { printResult } from '../../../core/base/command/output.ts';
import type { Credentials } from '../../../core/operations/accounts.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { warnOfUses } from '../../clients/device-names.ts';
import { confirmRemoval } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { orOffline } from '../../offline/accounts/fallback.ts';
import { type AclOptions, aclChange, grantLines, printAcl } from './acl.ts';
import { type CertificateOptions, certificateRequest, checkCertificateOptions } from './certificate.ts';
import { printCredentials } from './credentials.ts';
import { newName } from './labels.ts';

type Options = MeshOptions & CertificateOptions;

/** Throws USAGE for a name that cannot be part of a URL. */
export function paramsOf({ data }: MeshOptions, device: string): { site: string; device: string } {
  assertName(device);
  return { site: loadEndpoints(resolve(data)).site, device };
}

export async function deviceAdd(
  given: string,
  options: Options & Partial<Grants> & Pick<Credentials, 'kind'>,
): Promise<number> {
  const [{ kind }, acl] = [options, validGrants(options)];
  checkCertificateOptions(options);
  const params = paramsOf(options, await newName(options, given, kind));
  const wanted = await certificateRequest(options, params.device);
  const added = await callSite(options, DEVICES.add, { params, body: { kind, acl, certificate: wanted?.request } });
  const kept = added.wasRemoved ? ' It has the history, label and location of the removed one, if any.' : '';
  return printCredentials(
    options,
    `Added the device ${added.device}.${kept}${grantLines(added.acl ?? acl)}`,
    added,
    wanted,
  );
}

export async function deviceAcl(device: string, options: AclOptions): Promise<number> {
  const call = { params: paramsOf(options, device), body: aclChange(options) };
  return printAcl(options, await callSite(options, DEVICES.acl, call));
}

export async function deviceRotate(name: string, options: Options): Promise<number> {
  const params = paramsOf(options, name);
  checkCertificateOptions(options);
  // The certificate's files are named after the login, which a renamed device keeps.
  const own = options.certificate && (await callSite(options, DEVICES.name, { params })).ownName;
  const wanted = own ? await certificateRequest(options, own) : undefined;
  const rotated = await callSite(options, DEVICES.rotate, { params, body: { certificate: wanted?.request } });
  const { site, device, isPolled } = rotated;
  if (isPolled && !wanted) {
    const text = `${name} is polled under a new password, which only the site needs; earlier ones are revoked.`;
    return printResult(options.json, { site, device, isPolled }, text);
  }
  const headline = rotated.token
    ? `${device} has a new URL; the earlier one is revoked.`
    : `${device} has a new password${wanted ? ' and certificate' : ''}; its earlier passwords and certificates are revoked.`;
  return printCredentials(options, headline, rotated, wanted);
}

export async function deviceRemove(device: string, options: MeshOptions & { yes: boolean }): Promise<number> {
  const params = paramsOf(options, device);
  const remove = (dryRun: boolean) =>
    orOffline(options, DEVICES.remove, { params, query: { dryRun: String(dryRun) } }, ({ removeOne }) =>
      removeOne(options.data, device, dryRun),
    );
  if (!options.yes) await remove(true);
  await warnOfUses(options, { devices: device, remove: 'true' });
  await confirmRemoval(device, options.yes);
  return printResult(options.json, await remove(false), `Removed ${device}. Its history stays in the store.`);
}
