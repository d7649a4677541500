import type { Failure } from './failure.ts';

/** `code` is the function code. `data` holds the registers to write; for a coil, a register of 0 or 1. */
export interface Request {
  code: 1 | 2 | 3 | 4 | 5 | 6 | 16;
  address: number;
  count: number;
  data?: Buffer;
}

/** The data of a response, which is empty for a write. */
export type Outcome = Buffer | Failure;

export const READ_CODES = { coil: 1, discrete: 2, holding: 3, input: 4 } as const;

export function isWrite(code: number): boolean {
  return code > READ_CODES.input;
}

/** Whether the unit confirms the request with an exact copy of it, which looks like an adapter's echo. */
export function isConfirmedByCopy(code: number): boolean {
  return code === 5 || code === 6;
}

/** The bytes that `count` bits or registers take. */
export function dataBytes(code: number, count: number): number {
  return code <= READ_CODES.discrete ? Math.ceil(count / 8) : 2 * count;
}

/**
 * Whether a valid response could begin with the same bytes as this request, and so be confused with an echo. For a read, that needs an
 * equal third byte: the address's high byte in the request, and the byte count in the response.
 */
export function mayResembleResponse(request: Buffer): boolean {
  const code = request[1]!;
  return isWrite(code) ? isConfirmedByCopy(code) : request[2] === dataBytes(code, request.readUInt16BE(4));
}

/** A read at the request's address whose response cannot be mistaken for the request's. It stays within the request if it can. */
export function probeFor({ code, address, count }: Request): Request {
  if (isWrite(code)) return { code: code === 5 ? READ_CODES.coil : READ_CODES.holding, address, count };
  if (code <= READ_CODES.discrete) return { code, address, count: count > 8 ? 1 : 9 };
  return { code, address, count: count === 2 ? 1 : 2 };
}
