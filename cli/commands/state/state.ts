import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { printResult, table } from '../../../core/base/command/output.ts';
import { outputField } from '../../../core/base/command/terminal.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { SharedStateClient } from '../../../core/coordination/http/shared-state.ts';
import { type SharedValue, STATE, type StateChange } from '../../../core/operations/state.ts';
import { openSite, printJson, type SiteOptions, shutdownSignal } from '../../clients/site.ts';

const CALL = { timeoutMs: 10_000 };

const clientOf = (options: SiteOptions): SharedStateClient => new SharedStateClient(openSite(options).caller);

export async function stateList(options: SiteOptions, prefix: string | undefined): Promise<number> {
  const all = await openSite(options).caller.call(STATE.list, { query: { prefix } }, CALL);
  const rows = all.map(({ name, type, count, bytes }) => [name, type, String(count), String(bytes)]);
  const text = rows.length > 0 ? table(['NAME', 'TYPE', 'COUNT', 'BYTES'], rows) : 'There is no such shared state.';
  return printResult(options.json, all, text);
}

/** Exit code 1 if there is nothing to print. */
export async function stateGet(options: SiteOptions, name: string, key: string | undefined): Promise<number> {
  const value = await clientOf(options).get({ name, key }, CALL);
  const { counter, set = [], map = [] } = value;
  const lines = [
    ...(counter === undefined ? [] : [String(counter)]),
    ...set.map(outputField),
    ...map.map((each) => (key === undefined ? `${outputField(each.key)}\t` : '') + JSON.stringify(each.value)),
  ];
  if (options.json) printJson(value);
  else if (lines.length > 0) io().stdout.write(`${lines.join('\n')}\n`);
  else io().stderr.write(key === undefined ? `There is no shared state ${name}.\n` : `${name} has no ${key}.\n`);
  return lines.length > 0 ? EXIT.ok : EXIT.failed;
}

export async function stateIncrement(options: SiteOptions, name: string, amount = '1'): Promise<number> {
  if (!/^[+-]?\d{1,15}$/.test(amount)) throw new LatticeError('USAGE', `The amount must be an integer, not ${amount}.`);
  const counter = await clientOf(options).add(name, Number(amount), CALL);
  return printResult(options.json, { name, counter }, String(counter));
}

export const stateAdd = (options: SiteOptions, name: string, elements: string[]): Promise<number> =>
  change(options, name, { op: 'set.add', elements });

export function statePut(options: SiteOptions, name: string, key: string, text: string): Promise<number> {
  const json = tryParseJson(text);
  if (json === undefined && /^\s*[[{"]/.test(text)) throw new LatticeError('USAGE', 'The value is not valid JSON.');
  return change(options, name, { op: 'map.set', key, value: json === undefined ? text : json });
}

export async function stateRemove(options: SiteOptions, name: string, keys: string[]): Promise<number> {
  const { set } = await existing(options, name);
  return change(options, name, set ? { op: 'set.delete', elements: keys } : { op: 'map.delete', keys });
}

export async function stateDelete(options: SiteOptions, name: string): Promise<number> {
  await existing(options, name);
  return change(options, name, { op: 'clear' });
}

export async function stateWatch(options: SiteOptions, name: string): Promise<number> {
  for await (const value of clientOf(options).watch(name, shutdownSignal())) {
    const map = value.map && Object.fromEntries(value.map.map((each) => [each.key, each.value]));
    printJson(options.json ? value : (value.counter ?? value.set ?? map ?? null));
  }
  return EXIT.ok;
}

async function existing(options: SiteOptions, name: string): Promise<SharedValue> {
  const value = await clientOf(options).get({ name }, CALL);
  if ((value.counter ?? value.set ?? value.map) !== undefined) return value;
  throw new LatticeError('STATE_UNKNOWN', `There is no shared state ${name}.`);
}

async function change(options: SiteOptions, name: string, made: StateChange): Promise<number> {
  await clientOf(options).change(name, made, CALL);
  return printResult(options.json, { name, op: made.op }, `${made.op === 'clear' ? 'Deleted' : 'Changed'} ${name}.`);
}
