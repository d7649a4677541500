import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { count, oneLine, table } from '../../../core/base/command/output.ts';
import { codeOf, EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { DELIVERY } from '../../../core/operations/delivery.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { printJson } from '../../clients/site.ts';

type Gateway = Endpoints['gateways'][number];
type Outcome = { stored: number; refused: { id: string; reason: string }[]; withoutStore: number };

interface Options {
  data: string;
  json: boolean;
}

export async function listDeadLetters({ data, json, limit }: Options & { limit: number }): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  const { gateways } = endpoints;
  const responses = await askEach(gateways, (at) =>
    callGateways(endpoints, DELIVERY.deadLetters, { at, query: { limit } }),
  );
  const pages = [...responses].map(([gateway, page]) => ({ gateway, ...page }));
  const exitCode = responses.size < gateways.length ? EXIT.unreachable : EXIT.ok;
  if (json) {
    printJson(pages);
    return exitCode;
  }
  const rows = pages.flatMap(({ gateway, letters }) =>
    letters.map(({ id, atMs, measurement, tags, reason, store, code, topic, record }) => [
      `${gateway}/${id}`,
      new Date(atMs).toISOString(),
      oneLine(topic ?? `${measurement} ${Object.values(tags).join('/')}`),
      oneLine(code === undefined ? reason : `${code}: ${reason}`, 240),
      store || gateway,
      typeof record === 'string' ? oneLine(record, 60) : '',
    ]),
  );
  const total = pages.reduce((sum, page) => sum + page.total, 0);
  const more = total > rows.length ? `${count(total)} in total; --limit shows more.\n` : '';
  io().stdout.write(
    rows.length === 0
      ? 'No dead letters.\n'
      : `${table(['ID', 'TIME', 'SOURCE', 'REASON', 'REJECTED BY', 'PAYLOAD'], rows)}\n${more}`,
  );
  return exitCode;
}

export async function actOnDeadLetters(
  act: 'replay' | 'discard',
  { data, json, ids, all }: Options & { ids: string[]; all: boolean },
): Promise<number> {
  if (all === ids.length > 0) throw new LatticeError('USAGE', 'Specify either GATEWAY/NUMBER ids or --all.');
  const endpoints = loadEndpoints(resolve(data));
  const chosen = all ? new Map(endpoints.gateways.map(({ id }) => [id, 'all' as const])) : byGateway(ids, endpoints);
  const sum = { stored: 0, refused: [] as Outcome['refused'], withoutStore: 0, discarded: 0 };
  const gateways = endpoints.gateways.filter(({ id }) => chosen.has(id));
  const responses = await askEach(gateways, (at) =>
    callGateways(endpoints, DELIVERY[act], { at, body: { ids: chosen.get(at.id) ?? [] } }),
  );
  for (const [gateway, response] of responses) {
    const outcome = { stored: 0, refused: [], withoutStore: 0, discarded: 0, ...response };
    for (const key of ['stored', 'withoutStore', 'discarded'] as const) sum[key] += outcome[key];
    sum.refused.push(...outcome.refused.map(({ id, reason }) => ({ id: `${gateway}/${id}`, reason })));
  }
  if (json) printJson(sum);
  else io().stdout.write(act === 'discard' ? `${count(sum.discarded)} discarded.\n` : replayText(sum));
  if (responses.size < chosen.size) return EXIT.unreachable;
  return sum.refused.length + sum.withoutStore > 0 ? EXIT.failed : EXIT.ok;
}

/** The responses by gateway id. Skips an unreachable gateway with a warning; throws UNREACHABLE if all are. */
async function askEach<T>(gateways: Gateway[], ask: (at: Gateway) => Promise<T>): Promise<Map<string, T>> {
  const responses = new Map<string, T>();
  for (const at of gateways) {
    try {
      responses.set(at.id, await ask(at));
    } catch (error) {
      if (codeOf(error) !== 'UNREACHABLE' || (at === gateways.at(-1) && responses.size === 0)) throw error;
      io().stderr.write(`UNREACHABLE: ${at.id} did not respond; its dead letters were skipped.\n`);
    }
  }
  return responses;
}

function replayText({ stored, refused, withoutStore }: Outcome): string {
  const lines = [`${count(stored)} stored.`];
  if (refused.length > 0) lines.push(`${count(refused.length)} rejected again:`);
  for (const { id, reason } of refused.slice(0, 20)) lines.push(`  ${id}  ${oneLine(reason, 240)}`);
  if (refused.length > 0) lines.push('To give up on these: lattice dead-letter discard --all');
  if (withoutStore > 0) lines.push(`${count(withoutStore)} belong to stores that are not configured any more.`);
  return `${lines.join('\n')}\n`;
}

function byGateway(ids: readonly string[], { gateways }: Endpoints): Map<string, number[]> {
  const chosen = new Map<string, number[]>();
  for (const id of ids) {
    const [gateway = '', number = ''] = id.split('/');
    if (!/^\d+$/.test(number) || !gateways.some((one) => one.id === gateway)) {
      throw new LatticeError('USAGE', `Invalid id ${id}; see \`lattice dead-letter list\`.`);
    }
    chosen.set(gateway, [...(chosen.get(gateway) ?? []), Number(number)]);
  }
  return chosen;
}
