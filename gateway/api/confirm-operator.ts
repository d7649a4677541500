import type { FastifyRequest } from 'fastify';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { AdminApi } from './admin-access.ts';
import { adminAccess } from './admin-access.ts';
import { auditedRequest } from './audit.ts';
import { requireOperator } from './router.ts';

/**
 * Runs an action that can expose the site's keys. The caller must be an operator whom the setting `admin.localOnly` admits, and a console
 * user must enter their password again (that of the user `operator`, after a login link or single sign-on). This function audits every
 * attempt that is not throttled, so the API operation's definition must set `audit` and `isSelfAudited`.
 */
export async function confirmedRequest<T>(
  api: AdminApi,
  request: FastifyRequest,
  password: string | undefined,
  action: () => Promise<T>,
  details: Parameters<typeof auditedRequest>[2] = {},
): Promise<T> {
  const { refusal, details: more } = await confirmOperator(api, request, password);
  return auditedRequest(api, request, { ...details, ...more }, async () =>
    refusal ? Promise.reject(refusal) : action(),
  );
}

/** The checks of `confirmedRequest`. The caller must audit the attempt with `details`, and throw any `refusal`. */
export async function confirmOperator(
  api: AdminApi,
  request: FastifyRequest,
  password: string | undefined,
): Promise<{ details: Record<string, string>; refusal?: LatticeError }> {
  requireOperator(request);
  adminAccess(api.config).assertAdmin(request);
  const caller = request.delegation?.username;
  // A request that does not come through the console has already authenticated with its password.
  if (caller === undefined) return { details: {} };
  const { users, records } = api.authenticator.directory;
  const username = users.has(caller) && records.get(caller)?.['sso'] === undefined ? caller : 'operator';
  // Throttles by user and not by address. The address is the console's, so wrong guesses would lock out the CLI on that machine.
  const result = await api.authenticator.login({ address: `console ${caller}`, username, password: password ?? '' });
  if (result.outcome === 'throttled')
    throw new LatticeError('QUOTA_EXCEEDED', 'Too many attempts. Wait half a minute.');
  const details = { passwordOf: username };
  if (result.outcome === 'known' && result.identity.role === 'operator' && !result.identity.scope) return { details };
  return {
    details,
    refusal: new LatticeError('REFUSED_FOR_SAFETY', `The password is not that of the user ${username}.`),
  };
}
