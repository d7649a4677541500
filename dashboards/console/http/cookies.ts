import { parseCookie, stringifySetCookie } from 'cookie';

/** A cookie for TLS needs its own name, as browsers let no HTTP response replace a Secure cookie. */
const fullName = (name: string, isSecure: boolean): string => (isSecure ? `__Host-${name}` : name);

/** The cookie's value in a Cookie header, or the empty string. */
export const cookieIn = (header: string | undefined, name: string, isSecure: boolean): string =>
  parseCookie(header ?? '')[fullName(name, isSecure)] ?? '';

/**
 * Builds a Set-Cookie value. SameSite is Lax rather than Strict, so that a user who follows a link in a notification stays logged in.
 * That is safe, since a request that changes data also needs the CSRF token and the console's Origin.
 */
export function setCookie(name: string, value: string, maxAgeS: number, isSecure: boolean): string {
  const attributes = { path: '/', httpOnly: true, sameSite: 'lax', maxAge: maxAgeS, secure: isSecure } as const;
  return stringifySetCookie({ name: fullName(name, isSecure), value, ...attributes });
}
