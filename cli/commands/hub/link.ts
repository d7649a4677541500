import { text } from 'node:stream/consumers';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { HUB, type HubQuota, QUOTA_DEFAULTS } from '../../../core/operations/hub.ts';
import { HUB_HISTORY } from '../../../core/operations/hub-history.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = {
  data: string;
  json: boolean;
  url?: string[];
  ttl?: number;
  replace?: boolean;
  history?: boolean;
} & HubQuota;

const quotaOf = ({ seriesMax, valuesPerDayMax }: Options): HubQuota => ({ seriesMax, valuesPerDayMax });

export async function invite(options: Options, name: string): Promise<number> {
  const body = { name, urls: options.url, validMs: options.ttl, replace: options.replace, quota: quotaOf(options) };
  const [issue] = HUB.invite.body.safeParse(body).error?.issues ?? [];
  if (issue?.path[0] === 'validMs') throw new LatticeError('USAGE', '--ttl must be such as 10m or 2d, up to 90d.');
  if (issue) throw new LatticeError('USAGE', `${issue.path[0] === 'urls' ? '--url' : 'The name'} ${issue.message}.`);
  return printResult(options.json, await callSite(options, HUB.invite, { body }), (made) =>
    [
      `On ${name}, run:\n\n  lattice hub connect ${made.token}\n`,
      `The token works once, until ${new Date(made.expiresMs).toISOString().slice(0, 16).replace('T', ' ')} UTC.`,
      `The site must be able to reach ${made.urls.join(' or ')}.`,
      ...made.warnings,
    ].join('\n'),
  );
}

export async function connect(options: Options, given: string): Promise<number> {
  const token = given === '-' ? await text(io().stdin) : given;
  const status = await callSite(options, HUB.connect, { body: { token } });
  if (options.history) await callSite(options, HUB_HISTORY.backfill, { body: {} });
  const next = options.history ? 'Earlier readings follow in the background. To watch' : 'To send earlier readings too';
  return printResult(options.json, status, `Connected to the hub as ${status.name}.\n${next}: lattice hub backfill`);
}

export async function disconnect(options: Options): Promise<number> {
  const done =
    'Disconnected. The hub keeps the readings that it has, and expects more until you revoke this site there.';
  return printResult(options.json, await callSite(options, HUB.disconnect), done);
}

export async function revoke(options: Options, name: string): Promise<number> {
  const member = await callSite(options, HUB.revoke, { params: { name } });
  return printResult(options.json, member, `Revoked ${name}. Its stored readings stay.`);
}

export async function setQuota(options: Options, name: string): Promise<number> {
  const member = await callSite(options, HUB.quota, { params: { name }, body: quotaOf(options) });
  const { seriesMax, valuesPerDayMax } = { ...QUOTA_DEFAULTS, ...member.quota };
  return printResult(options.json, member, `Quota of ${name}: series ${seriesMax}, values a day ${valuesPerDayMax}.`);
}
