import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { cautionText } from '../../../core/operations/enrolment.text.ts';
import { ENROLMENT, type WaitingPi } from '../../../core/operations/enrolment.ts';
import { type DeviceLabel, deviceLabelSchema } from '../../../core/protocol/index.ts';
import { assertName } from '../../../core/site/accounts/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { SiteOptions } from '../../clients/site.ts';

type ApproveOptions = SiteOptions & DeviceLabel & { name?: string; all: boolean; fleet?: string; replace: boolean };

const NONE = 'No Pi is waiting for approval.';

export async function listWaiting(options: SiteOptions): Promise<number> {
  const waiting = await callSite(options, ENROLMENT.list);
  const rows = waiting.map((pi) => {
    const { id, device, fleet, address, sinceMs } = pi;
    return [id, device, fleet, oneLine(address), new Date(sinceMs).toISOString(), cautionText(pi)];
  });
  const text = rows.length > 0 ? table(['ID', 'PI', 'FLEET', 'ADDRESS', 'SINCE', 'NOTE'], rows) : NONE;
  return printResult(options.json, { waiting }, text);
}

/** Finds a Pi by its name, serial number or request id. */
async function waitingPi(options: SiteOptions, given: string): Promise<WaitingPi> {
  const text = given.toLowerCase();
  const all = await callSite(options, ENROLMENT.list);
  const [found, ...others] = all.filter(({ id, device }) => [id, device, device.slice('pi-'.length)].includes(text));
  if (found === undefined)
    throw new LatticeError('USAGE', `${oneLine(given)} is not waiting. See: lattice device waiting`);
  if (others.length === 0) return found;
  const ids = [found, ...others].map(({ id, address }) => `${id} (${address})`).join(', ');
  throw new LatticeError('USAGE', `Several Pis claim to be ${found.device}. Give the id that yours shows: ${ids}.`);
}

export async function approve(given: string | undefined, options: ApproveOptions): Promise<number> {
  const { name, label, location, replace, all, fleet } = options;
  if (all === (given !== undefined)) throw new LatticeError('USAGE', 'Give one Pi, or --all.');
  if (fleet !== undefined && !all) throw new LatticeError('USAGE', '--fleet needs --all.');
  if (name !== undefined) assertName(name);
  const issue = deviceLabelSchema.safeParse({ label, location }).error?.issues[0];
  if (issue !== undefined) throw new LatticeError('USAGE', `--${issue.path.join()} ${issue.message}.`);
  const chosen =
    given === undefined
      ? (await callSite(options, ENROLMENT.list)).filter((pi) => (fleet ?? pi.fleet) === pi.fleet)
      : [await waitingPi(options, given)];
  const [approved, skipped, lines] = [[] as unknown[], [] as WaitingPi[], [] as string[]];
  for (const pi of chosen) {
    if (all && cautionText(pi)) {
      skipped.push(pi);
      lines.push(`Skipped ${pi.device} (${pi.id}). ${cautionText(pi)}`);
      continue;
    }
    if (pi.replaces !== undefined && !replace)
      throw new LatticeError('REFUSED_FOR_SAFETY', cautionText(pi), {
        remedy: 'If you flashed it again, add --replace.',
      });
    const body = { name, label, location, replace };
    const result = await callSite(options, ENROLMENT.approve, { params: { id: pi.id }, body }).catch(
      (error: unknown) => {
        if (codeOf(error) !== 'ACCOUNT_EXISTS') throw error;
        throw new LatticeError('ACCOUNT_EXISTS', messageOf(error), { remedy: 'The Pi is still waiting.' });
      },
    );
    approved.push(result);
    const as = result.device === pi.device ? '' : ` as ${result.device}`;
    lines.push(`Approved ${pi.device}${as}.${result.isReplaced ? ' Its earlier login is revoked.' : ''}`);
  }
  if (approved.length > 0) lines.push('A running Pi connects within half a minute, and sends its buffered readings.');
  printResult(options.json, { approved, skipped }, lines.join('\n') || NONE);
  return skipped.length > 0 ? EXIT.failed : EXIT.ok;
}

export async function reject(given: string, options: SiteOptions): Promise<number> {
  const result = await callSite(options, ENROLMENT.reject, { params: { id: (await waitingPi(options, given)).id } });
  return printResult(
    options.json,
    result,
    `Rejected ${result.device}. It can ask again only from a newly flashed card.`,
  );
}
