import { count } from '../../../core/base/command/output.ts';
import type { RestorePolicy } from '../../collections/index.ts';
import { PREFIX } from '../notifications/index.ts';
import { HEARTBEAT_KEY, ruleKey, withoutAcks } from './state/records.ts';

export const alertsRestore: RestorePolicy<{ alertRules: number }>[] = [
  {
    prefix: ruleKey(''),
    facts: { alertRules: 0 },
    summarize: (_, facts) => facts.alertRules++,
    contents: ({ alertRules: rules }) => (rules ? `${count(rules)} alert rule${rules === 1 ? '' : 's'}` : undefined),
  },
  { prefix: `${PREFIX}state/`, restored: withoutAcks, droppedFiles: ['alerts.json'] },
  {
    prefix: HEARTBEAT_KEY,
    separated: () => [],
    separation: { change: 'The heartbeat is off.', next: ['Give it its own heartbeat', 'alert heartbeat set URL'] },
  },
];
