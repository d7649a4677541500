import { describe, expect, it } from 'vitest';
import { type Report, type Rule, ruleOf, settingsOf } from '../../../../../gateway/features/alerts/core/index.ts';
import {
  type Downtime,
  downtimeEvents,
  downtimeOf,
  type Restart,
} from '../../../../../gateway/features/alerts/outages/downtime.ts';
import { encryptDestinations } from '../../../../../gateway/features/notifications/channels/index.ts';

const MINUTE = 60_000;
const STOP_MS = Date.parse('2026-06-01T02:00:00Z');
const START_MS = STOP_MS + 45 * MINUTE;
const peer = (fields: Partial<Report>): Report[] => [{ gateway: 'gateway-2', ...fields } as Report];

function outcome({ upMs = 4_000, ...rest }: Partial<Restart>): string {
  const restart = { gateway: 'gateway-1', nowMs: START_MS + upMs, upMs, lastRanMs: STOP_MS, isExact: true };
  const site = { doubt: undefined, isClockConfirmed: true, peers: [], unreachable: [], timeZone: 'Europe/Berlin' };
  const downtime = downtimeOf({ ...restart, ...site, ...rest });
  return typeof downtime === 'string' ? downtime : downtime.summary;
}

describe('downtimeOf', () => {
  it.each<[string, Partial<Restart>, string | RegExp]>([
    ['a clean stop', {}, 'The site was down for 45 min, from 2026-06-01 04:00:00 to 2026-06-01 04:45:00'],
    ['a crash', { isExact: false }, 'down for up to 45 min'],
    ['a peer that kept running', { peers: peer({ upMs: 60 * MINUTE }) }, /^none$/],
    [
      'a peer that restarted later',
      { upMs: 9_000, peers: peer({ upMs: 1_000, lastRanMs: START_MS + 3_000 }) },
      /^none$/,
    ],
    ['a peer that stopped later', { peers: peer({ upMs: 1_000, lastRanMs: STOP_MS + 30 * MINUTE }) }, 'up to 15 min'],
    ['a peer that may yet start', { unreachable: ['gateway-2'] }, /^wait$/],
    [
      'a peer that stays away',
      { upMs: MINUTE, unreachable: ['gateway-2'] },
      /^gateway-1 was down for 45 min.*may have/,
    ],
    ['a clock in 1970', { nowMs: 4_000, doubt: 'implausible' }, /^wait$/],
    ['a clock that stays in 1970', { upMs: 5 * MINUTE, nowMs: 9 * MINUTE, doubt: 'implausible' }, 'an unknown time'],
    ['a clock that resumed from the power cut', { nowMs: STOP_MS + 30_000, isClockConfirmed: false }, /^wait$/],
    ['that clock once it is corrected', { upMs: 2 * MINUTE, doubt: 'stepped' }, 'down for 45 min'],
    ['that clock without a time server', { upMs: 5 * MINUTE, isClockConfirmed: false }, 'an unknown time'],
    ['a previous run in 1970', { lastRanMs: 5_000 }, 'an unknown time'],
    ['a previous run in the future', { lastRanMs: START_MS + MINUTE }, 'an unknown time'],
  ])('handles %s', (_, restart, expected) => {
    expect(outcome(restart)).toMatch(expected);
  });
});

describe('downtimeEvents', () => {
  const notifications = { contacts: { named: (targets: string[]) => targets.filter((each) => each !== 'site') } };
  const keys = { siteKey: 'a-site-key-for-tests' };
  const rule = (name: string, when: string, ...hosts: string[]): Rule => {
    const secret = encryptDestinations(
      hosts.map((host) => ({ channel: 'webhook', url: `https://${host}.example/` })),
      keys,
    );
    return ruleOf({
      name,
      id: name,
      ...settingsOf({ when }),
      secret,
      destinations: [],
      silences: [],
      createdBy: '',
      createdAtMs: 0,
    });
  };
  const silenced = {
    ...rule('muted', 'node down', 'c'),
    silences: [{ device: '*', sinceMs: 0, untilMs: START_MS + 1, by: 'ada' }],
  };
  const thaw = { ...rule('thaw', 'temperature > 0', 'a', 'b'), escalations: [{ afterMs: 6 * MINUTE, contact: 'o' }] };
  const rules = [thaw, rule('nodes', 'node down', 'a'), silenced];

  it.each([
    [3_000, []],
    [20_000, ['site:']],
    [MINUTE, ['site:', 'nodes:mqtt,to/0']],
    [5 * MINUTE, ['site:', 'nodes:mqtt,to/0', 'thaw:to/1']],
    [undefined, ['site:', 'nodes:mqtt,to/0', 'thaw:to/1,contact/o']],
  ])('tells each destination once of an outage of %s ms', (downMs, expected) => {
    const downtime: Downtime = { fromMs: STOP_MS, toMs: START_MS, downMs, summary: '' };
    const events = downtimeEvents(downtime, { site: 'home', rules, keys, notifications });
    expect(events.map(({ notification, targets }) => `${notification.rule}:${targets}`)).toEqual(expected);
  });
});
