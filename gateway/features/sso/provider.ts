import { hash } from 'node:crypto';
import * as oidc from 'openid-client';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import type { SsoSettings } from '../../../core/operations/sso.ts';
import { groupsOf, hasOverage, needsUserInfo } from './claims.ts';
import type { Person } from './people.ts';

/*
 * The authorization code flow (OpenID Connect Core 1.0, section 3.1) with PKCE (RFC 7636). The state and the nonce derive from
 * the verifier in the browser's cookie, so a login that has begun uses no memory, and any gateway can finish it.
 */

const TIMEOUT_S = 10;

const derived = (purpose: string, verifier: string): string => hash('sha256', `${purpose} ${verifier}`, 'base64url');

type Fault = { error?: string | undefined; error_description?: string | undefined };

/**
 * Extracts the OAuth error (RFC 6749, section 5.2). If the response has a WWW-Authenticate header, `openid-client` leaves its body unread,
 * so it is read here.
 */
async function faultOf(error: Error & Fault): Promise<Fault> {
  if (!(error instanceof oidc.WWWAuthenticateChallengeError))
    return error.error ? error : { error: messageOf(error.cause instanceof Error ? error.cause : error) };
  const body = await error.response.json().catch(() => ({}));
  return { error: `HTTP ${error.status}`, ...error.cause[0]?.parameters, ...(body as Fault) };
}

/**
 * Whether the provider may have refused the client's authentication method. Providers use different error codes for that, so any code
 * except `invalid_grant` counts.
 */
const mayBeWrongMethod = (error: unknown): boolean =>
  error instanceof oidc.WWWAuthenticateChallengeError ||
  (error instanceof oidc.ResponseBodyError && error.error !== 'invalid_grant');

/** Reads the provider's metadata. This and `finish` reject with SSO_FAILED, whose `description` is only for operators. */
export async function discover({ issuer, clientId, clientSecret, groupsClaim }: SsoSettings['provider']) {
  const fail = async (...errors: Error[]): Promise<never> => {
    const faults = await Promise.all(errors.map(faultOf));
    const all = (key: keyof Fault): string => [...new Set(faults.flatMap((fault) => fault[key] ?? []))].join('; ');
    const description = clientSecret
      ? all('error_description').replaceAll(clientSecret, '***')
      : all('error_description');
    throw Object.assign(new LatticeError('SSO_FAILED', `Single sign-on with ${issuer} failed: ${all('error')}.`), {
      description,
    });
  };
  let method = clientSecret ? oidc.ClientSecretPost(clientSecret) : oidc.None();
  const authenticate: oidc.ClientAuth = (...request) => method(...request);
  const options = { timeout: TIMEOUT_S, execute: isLoopback(hostOf(issuer)) ? [oidc.allowInsecureRequests] : [] };
  const client = await oidc.discovery(new URL(issuer), clientId, clientSecret, authenticate, options).catch(fail);
  const { scopes_supported, userinfo_endpoint } = client.serverMetadata();
  return {
    begin: (redirectUri: string, verifier: string, omitsGroupsScope = false): URL =>
      oidc.buildAuthorizationUrl(client, {
        redirect_uri: redirectUri,
        scope: `openid profile email${!omitsGroupsScope && scopes_supported?.includes(groupsClaim) ? ` ${groupsClaim}` : ''}`,
        code_challenge: hash('sha256', verifier, 'base64url'),
        code_challenge_method: 'S256',
        state: derived('state', verifier),
        nonce: derived('nonce', verifier),
      }),
    async finish(callback: URL, verifier: string): Promise<Person> {
      const checks = { expectedState: derived('state', verifier), expectedNonce: derived('nonce', verifier) };
      const redeem = () => oidc.authorizationCodeGrant(client, callback, { ...checks, pkceCodeVerifier: verifier });
      // The provider's metadata does not say how this client must authenticate, so a refusal is retried with HTTP Basic. The refused
      // attempt has not used up the authorization code.
      const tokens = await redeem().catch((first: Error) => {
        if (!clientSecret || !mayBeWrongMethod(first)) return fail(first);
        method = oidc.ClientSecretBasic(clientSecret);
        return redeem().catch((second: Error) => fail(first, second));
      });
      const idToken = tokens.claims() as oidc.IDToken;
      const userInfo =
        needsUserInfo(idToken, groupsClaim) && userinfo_endpoint !== undefined
          ? await oidc.fetchUserInfo(client, tokens.access_token, idToken.sub).catch(fail)
          : {};
      const { sub: subject, preferred_username, email }: oidc.IDToken = { ...userInfo, ...idToken };
      const name = String(preferred_username || email || subject);
      return {
        issuer,
        subject,
        name,
        hasOverage: hasOverage(idToken, groupsClaim),
        ...groupsOf([idToken, userInfo], groupsClaim),
      };
    },
  };
}
