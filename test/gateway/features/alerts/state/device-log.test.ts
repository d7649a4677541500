import { expect, it } from 'vitest';
import { DeviceNames } from '../../../../../gateway/edits/index.ts';
import { completeSinceMs, deviceLog, eventsOf } from '../../../../../gateway/features/alerts/state/device-log.ts';
import type { EventRecord } from '../../../../../gateway/features/notifications/index.ts';

function logOf(...sequences: number[]) {
  const events = sequences.map((sequence) => {
    const notification = {
      rule: 'warm',
      state: 'firing',
      devices: ['room'],
      count: 1,
      atMs: sequence,
      sinceMs: sequence,
    };
    return { sequence, queuedMs: sequence, notification } as EventRecord;
  });
  const mirror = { events: new Map(events.map((event) => [String(event.sequence), event])), rules: new Map() };
  const head = { sequence: sequences.at(-1) ?? 0 };
  const entries = deviceLog(
    [],
    eventsOf(events, new DeviceNames({ edits: [] }), { device: 'room', fromMs: 2, toMs: 3 }),
  );
  return { entries, sinceMs: completeSinceMs({ ...mirror, head } as never) };
}

it('reaches back only to the last trimmed event', () => {
  expect(logOf(1, 2, 3)).toEqual({ sinceMs: 0, entries: [{ atMs: 2, text: '“warm” began' }] });
  expect([logOf(), logOf(5, 6, 1_004), logOf(1, 7, 8, 1_006)].map(({ sinceMs }) => sinceMs)).toEqual([0, 5, 7]);
});

it('does not take a deleted reminder for a trimmed event', () => {
  expect([logOf(1, 3), logOf(1, 3, 1_001), logOf(1, 3, 1_002)].map(({ sinceMs }) => sinceMs)).toEqual([0, 0, 3]);
});
