import { LatticeError } from '../../../core/base/errors/index.ts';
import { reportFileName, reportHtml, reportSummary, reportTitle } from '../../../core/history/report/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { REPORTS, type ReportMail } from '../../../core/operations/reports.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { actorOf, auditLogOf, router, writeBack } from '../../api/index.ts';
import { follow } from '../../cluster/coordination/index.ts';
import { type Job, JobRunner } from '../../jobs/scheduler/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { sendMail } from '../notifications/index.ts';
import { MAILS_KEY, mailsIn, ReportMails } from './index.ts';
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
        async ({ body: { contact, ...subject }, query }, request) => {
          if (subject.site === config.site) delete subject.site;
          // Refuses an e-mail that could never be sent.
          await reportOf(site, subject);
          addressOf(site, contact);
          // Saves the units too, so that the given limits keep their meaning when the site's units change.
          const saved = { units: site.settings.current.units ?? 'metric', ...subject };
          await mails.add(contact, saved, actorOf(request), query.revision);
        },
        mail,
      );
    },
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
