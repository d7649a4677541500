import { unescape as decode } from 'node:querystring';
import type { AlertNotification } from '../../../core/protocol/index.ts';

export const TIMEOUT_MS = 10_000;

/** Its message is shown to readers, so it must not contain a URL, a host or anything that the server sent. */
export class DeliveryError extends Error {
  /** A retry would fail too. */
  readonly isFinal: boolean;

  constructor(reason: string, isFinal = false) {
    super(reason);
    this.isFinal = isFinal;
  }
}

/** Safe in a header: it consists of validated names. A device's values appear only in the summary. */
export function titleOf({ state, rule, device, count }: AlertNotification): string {
  return `[${state.toUpperCase()}] ${rule}: ${count > 1 ? `${count} alerts` : device}`;
}

/** The user and password of a URL. An invalid `%` escape is kept literally. */
export function loginOf({ username, password }: URL): { user: string; pass: string } | undefined {
  return username === '' && password === '' ? undefined : { user: decode(username), pass: decode(password) };
}
