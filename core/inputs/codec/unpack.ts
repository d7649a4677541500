import { LatticeError } from '../../errors/index.ts';
import type { FieldIssue } from '../../protocol/index.ts';
import type { InputRule } from '../config.ts';
import type { RoutedMessage } from '../decoder.ts';

/** One reading of a binary message, as JSON. */
export interface Unpacked {
  data: unknown;
  device?: string | undefined;
  time?: unknown;
  units?: Record<string, string> | undefined;
  issues: FieldIssue[];
}

export function unpack(rule: InputRule, _message: RoutedMessage): Unpacked[] {
  throw new LatticeError('READING_SCHEMA', `The format ${rule.format} is not available.`);
}
