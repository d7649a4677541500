import type { FastifyRequest } from 'fastify';
import type { Authenticator } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { isLocalRequest } from '../../core/net/http/index.ts';
import { describeSite } from '../admin/index.ts';
import type { GatewayConfig } from '../config.ts';
import { type AuditParts, warnCaller } from './audit.ts';

export interface AdminApi extends AuditParts {
  config: GatewayConfig;
  authenticator: Authenticator;
}

/** Helpers for the routes that use the site key. `required` throws if a configuration section is missing. */
export function adminAccess(config: GatewayConfig) {
  const { id } = config;
  const required = <T>(value: T | undefined, key: string): T => {
    if (value !== undefined) return value;
    const what = `This needs \`${key}\` in the configuration of ${id}; see docs/hand-written.md.`;
    throw new LatticeError('CONFIG_INVALID', what);
  };
  const admits = ({ raw, delegation }: FastifyRequest): boolean =>
    !required(config.admin, 'admin').localOnly || (isLocalRequest(raw) && delegation?.isLocal !== false);
  const assertAdmin = (request: FastifyRequest): void => {
    if (admits(request)) return;
    throw new LatticeError('REFUSED_FOR_SAFETY', `${id} has admin.localOnly set; run this command on its machine.`);
  };
  const describe = (hasLeader = false, timeZone?: string) =>
    describeSite({ ...config, timeZone }, required(config.admin, 'admin'), hasLeader);
  /** A direct `request` is warned if its change misses a broker. */
  const accountSite = (request?: FastifyRequest) => ({
    ...config,
    brokers: describe().brokers,
    warn: (warning: string) => request && !request.delegation && warnCaller(request, warning),
  });
  return { required, admits, assertAdmin, describe, accountSite };
}
