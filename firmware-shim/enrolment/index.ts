import type { ShimConfig } from '../config.ts';
import type { OpenPart } from '../part.ts';

/**
 * The configuration with the identity and login of a Pi from a fleet image, and the part that asks for the login until it has one.
 * The result has `enrolment` only while the Pi lacks a login.
 */
export async function withEnrolment(given: ShimConfig): Promise<{ config: ShimConfig; parts: OpenPart[] }> {
  const { enrolment, ...config } = given;
  if (enrolment === undefined || (config.password ?? config.siteKey ?? config.certFile) !== undefined)
    return { config, parts: [] };
  const identity = await (await import('./identity.ts')).openIdentity(config, enrolment.token);
  const { device, password, formerDevice } = identity;
  if (password !== undefined) return { config: { ...config, device, username: device, password }, parts: [] };
  const open: OpenPart = async (host) => {
    if (formerDevice)
      host.log.warn({ formerDevice }, 'this card ran in another Pi; deleted the login and data of that Pi');
    return (await import('./await-approval.ts')).awaitApproval(config, enrolment, identity, host);
  };
  return { config: { ...given, device }, parts: [open] };
}
