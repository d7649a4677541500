import { hash } from 'node:crypto';
import * as oidc from 'openid-client';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import type { SsoSettings } from '../../../core/operations/sso.ts';
import { groupsOf, needsUserInfo } from './claims.ts';
import type { Person } from './people.ts';

/*
 * The authorization code flow (OpenID Connect Core 1.0, section 3.1) with PKCE (RFC 7636). The state and the nonce derive from
 * the verifier in the browser's cookie, so a login that has begun uses no memory, and any gateway can finish it.
 */

const TIMEOUT_S = 10;

const derived = (purpose: string, verifier: string): string => hash('sha256', `${purpose} ${verifier}`, 'base64url');

/** Reads the provider's metadata. This and `finish` reject with SSO_FAILED. */
export async function discover({ issuer, clientId, clientSecret, groupsClaim }: SsoSettings['provider']) {
  const fail = (error: Error & { error?: string }): never => {
    const cause = error.error ?? messageOf(error.cause instanceof Error ? error.cause : error);
    throw new LatticeError('SSO_FAILED', `Single sign-on with ${issuer} failed: ${cause}.`);
  };
  const options = { timeout: TIMEOUT_S, execute: isLoopback(hostOf(issuer)) ? [oidc.allowInsecureRequests] : [] };
  const client = await oidc.discovery(new URL(issuer), clientId, clientSecret, undefined, options).catch(fail);
  const { scopes_supported, userinfo_endpoint } = client.serverMetadata();
  return {
    begin: (redirectUri: string, verifier: string): URL =>
      oidc.buildAuthorizationUrl(client, {
        redirect_uri: redirectUri,
        scope: `openid profile email${scopes_supported?.includes(groupsClaim) ? ` ${groupsClaim}` : ''}`,
        code_challenge: hash('sha256', verifier, 'base64url'),
        code_challenge_method: 'S256',
        state: derived('state', verifier),
        nonce: derived('nonce', verifier),
      }),
    async finish(callback: URL, verifier: string): Promise<Person> {
      const checks = { expectedState: derived('state', verifier), expectedNonce: derived('nonce', verifier) };
      const tokens = await oidc
        .authorizationCodeGrant(client, callback, { ...checks, pkceCodeVerifier: verifier })
        .catch(fail);
      const idToken = tokens.claims() as oidc.IDToken;
      const userInfo =
        needsUserInfo(idToken, groupsClaim) && userinfo_endpoint !== undefined
          ? await oidc.fetchUserInfo(client, tokens.access_token, idToken.sub).catch(fail)
          : {};
      const { sub: subject, preferred_username, email }: oidc.IDToken = { ...userInfo, ...idToken };
      const name = String(preferred_username || email || subject);
      return { issuer, subject, name, ...groupsOf([idToken, userInfo], groupsClaim) };
    },
  };
}
