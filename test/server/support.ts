import { ROLES } from '../../server/roles.ts';
import type { NodeRecord } from '../../server/roster.ts';

export function node(number: number, more: Partial<NodeRecord> = {}): NodeRecord {
  return { number, revision: 0, hostname: 'pi', host: `192.0.2.${number}`, roles: [...ROLES], keyPin: '', ...more };
}
