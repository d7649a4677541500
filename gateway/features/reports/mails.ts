import { randomUUID } from 'node:crypto';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { addMonths, monthAt } from '../../../core/history/report/index.ts';
import { REPORTS, type ReportMail } from '../../../core/operations/reports.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { retrying } from '../../cluster/coordination/index.ts';
import {
  assertRevision,
  Collection,
  type CollectionDeps,
  type Declaration,
  recordIn,
  revisionOf,
} from '../../collections/index.ts';

export const MAILS_KEY = 'lattice/reports/v1/mails';
export const MAILS_MAX = 50;
/** A month's report is sent this long after the month ends, so that buffered readings have arrived. */
const SETTLE_MS = 6 * 3_600_000;
/** A gateway's claim to send a month expires after this time, since the gateway has probably died. */
const CLAIM_MS = 30 * 60_000;

export interface ReportMailsOptions extends CollectionDeps {
  random: Random;
  stopped: AbortSignal;
  /** The time zone of this site, or of the connected site `site`, whose months may end much later. */
  timeZone(site?: string): string;
  /** Sends the report for `mail.nextMonth`. Resolves with a reason if the mail server accepted only some recipients. */
  send(mail: ReportMail): Promise<string | undefined>;
}

export const MAIL_LIST: Declaration<ReportMail[]> = {
  name: 'monthly e-mail',
  prefix: MAILS_KEY,
  schema: REPORTS.mails.response,
  refs: (mails) => mails.flatMap(({ subject, contact }) => [subject, { contact }]),
  moveAct: 'report.mail.move',
};

export const mailsIn = (value = '[]'): ReportMail[] => recordIn(MAIL_LIST, value) ?? damaged();

const mailRevision = (mail?: ReportMail): string =>
  revisionOf(mail && { contact: mail.contact, subject: mail.subject });

function damaged(): never {
  throw new LatticeError('CONFIG_INVALID', 'The saved monthly e-mails are damaged.');
}

/**
 * The monthly e-mails, in one KV value. A gateway claims a month by compare-and-swap, sends it, and only then advances `nextMonth`.
 * So no month is skipped, and one is repeated only if its sender is lost between the last two steps.
 */
export class ReportMails {
  readonly records: Collection<ReportMail[]>;
  readonly #options: ReportMailsOptions;

  constructor(options: ReportMailsOptions) {
    this.#options = options;
    this.records = new Collection(MAIL_LIST, options);
  }

  async list(): Promise<ReportMail[]> {
    const mails = mailsIn((await this.#options.group.get(MAILS_KEY))?.value);
    return mails.map((mail) => ({ ...mail, revision: mailRevision(mail) }));
  }

  /**
   * Adds or updates a monthly e-mail. A new one starts with last month's report, which is already due, so that a mail server problem shows
   * without waiting a month, unless its device has not reported. Throws USAGE.
   */
  async add(
    contact: string,
    subject: ReportMail['subject'],
    actor: Act['details'],
    revision?: string,
    isWaiting = false,
  ): Promise<void> {
    const month = addMonths(this.#openMonth(subject.site), isWaiting ? 0 : -1);
    const isSame = (mail: ReportMail): boolean =>
      mail.contact === contact &&
      (['site', 'device', 'metric'] as const).every((key) => mail.subject[key] === subject[key]);
    const act = { act: REPORTS.addMail.audit, details: { ...(subject as Act['details']), contact, ...actor } };
    // Saving an existing e-mail again resends the last report if that reached only some recipients.
    const again = ({ error, nextMonth }: ReportMail): string => (error && nextMonth > month ? month : nextMonth);
    const saved = await this.#update((mails) => {
      assertRevision(revision, mailRevision(mails.find(isSame)));
      if (mails.some(isSame))
        return mails.map((mail) => (isSame(mail) ? { ...mail, subject, nextMonth: again(mail) } : mail));
      if (mails.length >= MAILS_MAX)
        throw new LatticeError('USAGE', `A site can have at most ${MAILS_MAX} monthly e-mails.`);
      return [...mails, { id: randomUUID(), contact, subject, firstMonth: month, nextMonth: month }];
    }, act);
    await this.#sendIfDue(saved.find(isSame)!.id);
  }

  async remove(id: string, actor: Act['details'], revision?: string): Promise<void> {
    const act = { act: REPORTS.removeMail.audit, details: { id, ...actor } };
    await this.#update((mails) => {
      assertRevision(revision, mailRevision(mails.find((mail) => mail.id === id)));
      return mails.filter((mail) => mail.id !== id);
    }, act);
  }

  /** Sends each e-mail's oldest month that is due. A failure is saved with the e-mail, and the next call tries again. */
  async sendDue(signal: AbortSignal): Promise<undefined> {
    for (const { id } of await this.list()) {
      signal.throwIfAborted();
      await this.#sendIfDue(id);
    }
  }

  async #sendIfDue(id: string): Promise<void> {
    const nowMs = this.#options.clock.wallMs();
    const change = (next: (mail: ReportMail) => Partial<ReportMail>) =>
      this.#update((mails) => mails.map((mail) => (mail.id === id ? { ...mail, ...next(mail) } : mail)));
    let isClaimed = false;
    const mails = await change(({ subject: { site }, firstMonth, nextMonth, sendingSinceMs = 0 }) => {
      isClaimed = nextMonth < this.#openMonth(site) && Math.abs(nowMs - sendingSinceMs) > CLAIM_MS;
      // If `nextMonth` is in the future, a clock that was ahead sent this month's report early. Rewinds, to resend it once it is complete.
      const month = monthAt(nowMs, this.#options.timeZone(site));
      if (nextMonth > month && month >= firstMonth) return { nextMonth: month };
      return isClaimed ? { sendingSinceMs: nowMs } : {};
    });
    const mail = mails.find((each) => each.id === id);
    if (!isClaimed || mail === undefined) return;
    const outcome = await this.#options.send(mail).then(
      (reason) => ({ nextMonth: addMonths(mail.nextMonth, 1), error: reason?.slice(0, 200) }),
      (error: unknown) => ({ error: messageOf(error).slice(0, 200) }),
    );
    const save = () =>
      change(({ nextMonth }) => (nextMonth === mail.nextMonth ? { ...outcome, sendingSinceMs: undefined } : {}));
    // Retries through a leader election, since a month that is not saved as sent is sent again.
    await retrying(this.#options, this.#options.stopped, save);
  }

  /** The first month that is not due yet. */
  #openMonth(site: string | undefined): string {
    return monthAt(this.#options.clock.wallMs() - SETTLE_MS, this.#options.timeZone(site));
  }

  #update(next: (mails: ReportMail[]) => ReportMail[], act?: Act): Promise<ReportMail[]> {
    return this.records.change('', act, (mails, { modRevision }) => next(mails ?? (modRevision > 0 ? damaged() : [])));
  }
}
