import { messageOf } from '../../../core/errors/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { OnDemandTimer } from '../../../core/time/index.ts';
import type { Feature, Running } from '../../wiring/index.ts';
import { alerts } from '../alerts/feature.ts';
import { notifications } from '../notifications/feature.ts';
import { CHECK_MS, DiskWatch, Notifier, Survey, SuspectCheck } from './index.ts';

/**
 * Notifies the site's contact of the problems that make `lattice status` fail, and of a filling disk. The periodic check runs only while
 * the site has a contact.
 */
export const problems: Feature<Running & { disk: DiskWatch }> = {
  name: 'problems',
  start(site) {
    const { settings, clock, cluster, log } = site;
    const service = site.features.get(alerts)?.service;
    const outbox = site.features.get(notifications)?.service;
    if (service === undefined || outbox === undefined || cluster.agreement === undefined) return undefined;
    const { mirror } = outbox.host;
    const disk = new DiskWatch(site);
    const survey = new Survey(site, cluster.agreement.transport, disk);
    const notifier = new Notifier(site, service, outbox, survey);
    const suspects = new SuspectCheck(site, survey);
    suspects.start();
    let isStopped = false;
    const isNeeded = (): boolean => (notifier.contact ?? notifier.toldContact) !== undefined;
    const retryLater = (error: unknown): void => log.debug({ reason: messageOf(error) }, 'failed to check the site');
    const check = async (): Promise<void> => {
      if (isNeeded()) await Promise.all([disk.check().catch(retryLater), notifier.check().catch(retryLater)]);
      if (!isNeeded()) disk.fullInDays = undefined;
      else if (!isStopped) timer.arm();
    };
    const timer = new OnDemandTimer(clock, CHECK_MS, () => void check());
    const wake = (): void => {
      outbox.host.keepRunning(isNeeded);
      timer.arm();
    };
    settings.onChange((before) => void (before.notify === undefined && isNeeded() && !isStopped && wake()));
    wake();
    return {
      disk,
      findings() {
        const { notify } = settings.current;
        if (notify === undefined || mirror.revision === 0 || mirror.contacts.has(notify)) return [];
        return [findingOf('ALERT_CONTACT_UNKNOWN', { aspect: 'site-contact', contact: notify })];
      },
      stop() {
        isStopped = true;
        timer.cancel();
        suspects.stop();
        survey.stop();
      },
    };
  },
};
