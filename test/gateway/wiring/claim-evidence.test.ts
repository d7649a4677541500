import { expect, it } from 'vitest';
import { claimEvidence, noteMarkedSince } from '../../../gateway/wiring/claim-evidence.ts';
import type { Services } from '../../../gateway/wiring/index.ts';

const NODE = { 'broker-1': 'node-1', 'gateway-1': 'node-1' };
const DAY_MS = 86_400_000;

/**
 * Fakes a gateway that starts at the timestamp 100 ms. The returned function says whether the device `room` counts as local, if it was last
 * seen at `seenMs` and a bridge with the account `login` then publishes under its name.
 */
function started(machines: object | undefined, lastSeenMs?: number) {
  const [room, leaf] = [{ lastSeenMs }, {}];
  const state = { leaf: () => leaf, doc: () => ({ leaf: () => leaf, leaves: () => [leaf] }) };
  const write = (_: unknown, value: number) => Object.assign(leaf, { value });
  const site = {
    config: { id: 'gateway-1', site: 'home', machines },
    clock: { wallMs: () => 100 },
    state: { shared: { state, write }, devices: { known: () => [room] } },
    devices: { nameOf: String, ownName: String, entryIn: () => room },
    authenticator: { directory: { records: new Map([['room', { role: 'device' }]]) } },
  } as unknown as Services;
  noteMarkedSince(site);
  return (seenMs = lastSeenMs, login = 'shop') => {
    room.lastSeenMs = seenMs;
    return claimEvidence(site).originOf('home', 'room', login);
  };
}

it("takes a new site's devices for local ones, unless the bridge has their login", () => {
  const origin = started(undefined);
  expect([origin(), origin(101), origin(101, 'room')]).toEqual(['local', 'local', 'unknown']);
});

it.each([50, 500])('does not take a device that reported at %i ms, before the upgrade, for a local one', (seenMs) => {
  const origin = started(NODE, seenMs);
  expect([origin(), origin(600)]).toEqual(['unknown', 'local']);
});

it.each([undefined, { ...NODE, 'broker-2': 'node-2' }])('allows for brokers that are upgraded later', (machines) => {
  const origin = started(machines, 50);
  expect([origin(DAY_MS), origin(8 * DAY_MS)]).toEqual(['unknown', 'local']);
});
