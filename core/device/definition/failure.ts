import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LatticeError, messageOf } from '../../base/errors/index.ts';

/** A frame of a V8 stack trace, or the first line of a syntax error's. */
const FRAME = /^(?:\s+at (?:async )?(?:.*? \()?)?((?:file:\/\/)?\/.+?):(\d+)(?::\d+\)?)?$/gm;
const NOT_THE_USERS =
  /\/node_modules\/|\/(?:core\/device\/(?:definition|apps)|device-sim|firmware-shim)\/[\w/-]+\.ts$|\/dist\/(?:library|chunks)\//;

let shimFile: string | undefined;

/** Keeps `placeOf` from naming the shim's bundle, whose path may be any. */
export function ignoreFramesOf(file: string): void {
  shimFile = file;
}

/** `FILE:LINE` of the innermost frame in the user's own code. */
export function placeOf(error: unknown): string | undefined {
  for (const [, file = '', line] of String((error as Error | undefined)?.stack).matchAll(FRAME)) {
    const path = file.startsWith('file:') ? fileURLToPath(file) : file;
    if (!NOT_THE_USERS.test(file) && path !== shimFile) return `${path}:${line}`;
  }
  return undefined;
}

/** Wraps what a device's code threw, and names the device and, if known, the place. */
export function failureOf(cause: unknown, device: string, place: string | undefined): LatticeError {
  const message = `${device}${place ? `, at ${place}` : ''}: ${messageOf(cause).replace(/\.?$/, '.')}`;
  return new LatticeError('DEVICE_CODE_FAILED', message, { cause });
}

/** Rethrows a method's failure for its caller, whose arguments may be the cause. The device's folders are not shown. */
export function refuse({ cause }: LatticeError): never {
  const place = placeOf(cause);
  const message = `${messageOf(cause).replace(/\.$/, '')}${place ? ` (${basename(place)})` : ''}.`;
  throw new LatticeError('DEVICE_CALL_FAILED', message, { cause });
}
