import type { FastifyRequest } from 'fastify';
import { LatticeError } from '../../core/errors/index.ts';
import { isLoopback } from '../../core/net/index.ts';
import type { AdminConfig } from '../admin/index.ts';
import type { GatewayConfig } from '../config.ts';
import { requireOperator } from './require-operator.ts';

/** The checks of the routes that use the site key: `required` for a part of the configuration, `authorize` for the caller. */
export function adminAccess(config: GatewayConfig) {
  const { id } = config;
  const required = <T>(value: T | undefined, key: string): T => {
    if (value !== undefined) return value;
    throw new LatticeError(
      'CONFIG_INVALID',
      `This needs \`${key}\` in the configuration of ${id}; see docs/remote.md.`,
    );
  };
  const authorize = (request: FastifyRequest): AdminConfig => {
    requireOperator(request);
    const admin = required(config.admin, 'admin');
    const isLocal = isLoopback(request.ip) || request.ip === request.socket.localAddress;
    if (!admin.localOnly || (isLocal && request.delegation?.isLocal !== false)) return admin;
    throw new LatticeError('REFUSED_FOR_SAFETY', `${id} has admin.localOnly set; run this command on its machine.`);
  };
  return { required, authorize };
}
