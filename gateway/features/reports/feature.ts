import { LatticeError } from '../../../core/base/errors/index.ts';
import { reportFileName, reportHtml, reportSummary, reportTitle } from '../../../core/history/report/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { REPORTS, type ReportMail } from '../../../core/operations/reports.ts';
import type { SavedSettings } from '../../../core/operations/settings.ts';
import type { AlertContactRequest } from '../../../core/protocol/alerts/alert-rules.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { actorOf, auditLogOf, isRefusal, router, writeBack } from '../../api/index.ts';
import { follow } from '../../cluster/coordination/index.ts';
import { section } from '../../collections/index.ts';
import { type Job, JobRunner } from '../../jobs/scheduler/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { sendMail } from '../notifications/index.ts';
import { MAILS_KEY, mailsIn, ReportMails } from './index.ts';
import { MAILS_MAX } from './mails.ts';
import { REPORT_NEEDS, reportOf } from './report.ts';

const NAME = 'report-mails';
/** Limits concurrent reports, since each holds one page of readings in memory, as an export does. */
const RUNNING_MAX = 32;

/** Serves the monthly report on a device's readings, which the console calls a record. */
export const report = defineFeature({
  name: 'report',
  needs: REPORT_NEEDS,
  start: (site) => ({
    routes(app) {
      const running = quotasOf(app).of('reports', RUNNING_MAX);
      router(app)(REPORTS.get, ({ query, user, sees }, { identity }) => {
        if (!running.take(user)) throw new LatticeError('UNREACHABLE', 'Too many records are being made. Try again.');
        return reportOf(site, query, identity?.scope, sees).finally(() => running.add(user, -1));
      });
    },
  }),
});

const NEEDS = [...REPORT_NEEDS, 'admin', 'cluster', 'deps', 'notifications'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** E-mails the monthly reports. The job has a separate JobRunner, which runs only while at least one such e-mail is configured. */
export const reportMails = defineFeature({ name: NAME, needs: NEEDS, start });

function start(site: Given): Running {
  const { config, clock, log, cluster } = site;
  const [audit, { agreement }, stopping] = [auditLogOf(site.admin), cluster, new AbortController()];
  const deps = {
    random: site.deps.random.fork(NAME),
    stopped: stopping.signal,
    timeZone: (name?: string) =>
      (name && site.connected()?.directory?.timeZone(name)) || site.settings.current.timeZone,
  };
  const mails = new ReportMails({ ...audit, ...deps, clock, send: (mail) => send(site, mail) });
  const job: Job = { name: NAME, schedule: '5 * * * *', run: ({ signal }) => mails.sendDue(signal) };
  let known: ReportMail[] = [];
  let runner: JobRunner | undefined;
  const { coordinator, driver } = agreement;
  const lead = { scope: `${config.site}/${NAME}/${driver}`, onLeadership: agreement.onLeadership.bind(agreement) };
  void follow({ group: coordinator, clock, log }, { key: MAILS_KEY }, stopping.signal, {
    unloaded: 'wait',
    saved: 'wait',
    async current({ records }) {
      known = mailsIn(records.get(MAILS_KEY)?.value);
      if (known.length === 0) {
        await runner?.stop();
        runner = undefined;
      } else runner ??= new JobRunner({ ...site.deps, ...deps, ...lead, coordinator, gateway: config.id, jobs: [job] });
      runner?.start();
    },
  });
  return {
    routes(app) {
      const route = router(app);
      route(REPORTS.mails, () => mails.list());
      route(REPORTS.removeMail, ({ params, query }, request) =>
        mails.remove(params.id, actorOf(request), query.revision),
      );
      const mail = writeBack({
        view: REPORTS.mails.response.element,
        under: 'subject',
        stored: async ({ id }) => (await mails.list()).find((each) => each.id === id),
      });
      route(
        REPORTS.addMail,
        async ({ body: { contact, mayWait, ...subject }, query }, request) => {
          if (subject.site === config.site) delete subject.site;
          // Refuses an e-mail that could never be sent.
          const isWaiting = await waits(site, subject, mayWait);
          addressOf(site, contact);
          // Saves the units too, so that the given limits keep their meaning when the site's units change.
          const saved = { units: site.settings.current.units ?? 'metric', ...subject };
          await mails.add(contact, saved, actorOf(request), query.revision, isWaiting);
        },
        mail,
      );
    },
    sections: [mailsSection(site, mails)],
    findings: () => [
      ...(runner?.problems ?? []),
      ...known.flatMap(({ id, subject: { site: name, device }, contact, error }) => {
        const record = name ? `${name}/${device}` : device;
        return error ? findingOf('REPORT_NOT_SENT', { mail: id }, { record, contact, cause: error }) : [];
      }),
    ],
    stop() {
      stopping.abort();
      return runner?.stop();
    },
  };
}

/** Whether an e-mail must wait for its device or metric to report. Throws if its record could not be made for another reason. */
async function waits(site: Given, subject: ReportMail['subject'], mayWait = false): Promise<boolean> {
  const { metrics = {} } = site.devices.entry(subject.device) ?? {};
  const isAwaited =
    site.devices.isAwaited(subject.device) || (mayWait && !!subject.metric && !Object.hasOwn(metrics, subject.metric));
  try {
    await reportOf(site, subject);
    return false;
  } catch (error) {
    if (isRefusal(error) && isAwaited && !subject.site) return true;
    throw error;
  }
}

const idOf = ({ contact, site, device, metric }: Pick<ReportMail, 'contact'> & ReportMail['subject']): string =>
  `${site ? `${site}/` : ''}${device}${metric ? `:${metric}` : ''} to ${contact}`;

const mailsSection = (site: Given, mails: ReportMails) =>
  section({
    key: 'monthlyEmails',
    follows: ['contacts', 'settings', 'metrics', 'profiles'],
    schema: REPORTS.addMail.body.omit({ mayWait: true }),
    max: MAILS_MAX,
    idOf,
    read: async () => (await mails.list()).map(({ contact, subject }) => ({ contact, ...subject })),
    async check(mail, plan) {
      const { address, destination } = plan.after<AlertContactRequest>('contacts').get(mail.contact) ?? {};
      if ((address?.service ?? destination?.channel ?? 'email') !== 'email')
        throw new LatticeError('USAGE', `The contact ${mail.contact} has no e-mail address.`);
      await waits(site, mail, true);
      return { ...mail, units: mail.units ?? plan.after<SavedSettings>('settings').get('')?.units ?? 'metric' };
    },
    refs: ({ contact, ...subject }) => [subject, { contact }],
    write: (mail, call) => call(REPORTS.addMail, { body: { ...mail, mayWait: true } }),
    async remove(mail, call) {
      const found = (await mails.list()).find(({ contact, subject }) => idOf({ contact, ...subject }) === idOf(mail));
      await call(REPORTS.removeMail, { params: { id: found?.id ?? '' } });
    },
  });

function addressOf(site: Needs<'notifications'>, contact: string) {
  const destination = site.notifications()?.contacts.destinationOf(contact);
  if (destination?.channel === 'email') return destination;
  throw new LatticeError(
    'USAGE',
    `There is no contact named ${contact} with an e-mail address, or its user was removed.`,
  );
}

async function send(site: Given, { id, contact, subject, nextMonth: month }: ReportMail): Promise<string | undefined> {
  const report = await reportOf(site, { ...subject, month });
  const text = [...reportSummary(report), 'Open the attached page to read or print the whole record.\n'].join('\n\n');
  const attachments = [{ filename: reportFileName(report), content: reportHtml(report) }];
  const message = { subject: reportTitle(report), date: new Date(report.createdAtMs), text, attachments };
  return sendMail(addressOf(site, contact), `${id}-${month}`, message);
}
