import { expect, it } from 'vitest';
import { DeviceNames } from '../../../gateway/edits/index.ts';
import { deviceDirectory } from '../../../gateway/wiring/directory.ts';

it("reads a linked site's renames from the shared state", () => {
  const entry = { site: 'barn', device: 'pump' };
  const value = { id: '1', kind: 'rename', from: 'pi', to: 'pump', names: [['pi', 'pump']] };
  const doc = (_: string, site: string) => (site === 'barn' ? { leaves: () => [{ leaf: '=e.1', value }] } : undefined);
  const get = (...key: string[]) => (key.join() === 'barn,pump' ? entry : undefined);
  const state = { shared: { state: { doc, onChange() {} } }, devices: { get, known: () => [entry] } };
  const fleet = { state, names: new DeviceNames({ edits: [] }) };
  const registry = { get() {}, find() {}, devices: () => [] };
  const devices = deviceDirectory('home', fleet as never, registry as never, {} as never, { records: new Map() });
  expect([devices.ownName('pump', 'barn'), devices.ownName('pump'), devices.nameOf('pi', 'barn')]).toEqual([
    'pi',
    'pump',
    'pump',
  ]);
  expect(devices.warning(['barn/pump', '*/pu*', 'unlinked/pump'])).toBe('');
  expect(devices.warning(['barn/pi', 'barn/pumps'])).toBe(
    'pi is now named pump. No live device matches barn/pumps. Did you mean pump?',
  );
});
