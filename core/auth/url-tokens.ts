import { createHash, createHmac } from 'node:crypto';

/*
 * The token in a device's upload URL is derived from its password, so it is revoked with the password, but it is valid for nothing
 * else. It has 32 hex digits, since weather stations limit a path to 64 characters: 8 identify the device, and 24 are a MAC.
 */
export const URL_TOKEN_ID_LENGTH = 8;

export function urlToken(device: string, password: string): string {
  return urlTokenId(device) + createHmac('sha256', password).update('lattice/v1/http').digest('hex').slice(0, 24);
}

export function urlTokenId(device: string): string {
  return createHash('sha256').update(device).digest('hex').slice(0, URL_TOKEN_ID_LENGTH);
}
