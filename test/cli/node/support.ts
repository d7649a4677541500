import { ROLES } from '../../../cli/arguments/roles.ts';
import type { NodeRecord } from '../../../cli/node/roster.ts';

export function node(number: number, more: Partial<NodeRecord> = {}): NodeRecord {
  return { number, revision: 0, hostname: 'pi', host: `192.0.2.${number}`, roles: [...ROLES], keyPin: '', ...more };
}
