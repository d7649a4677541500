import { messageOf } from '../../../core/base/errors/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { defineFeature } from '../../wiring/index.ts';
import { CHECK_MS, DiskWatch, ExpiryCount, Notifier, Survey, SuspectCheck } from './index.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    diskWatch: DiskWatch;
  }
}

/**
 * Notifies the site's contact of the problems that make `lattice status` fail, and of a filling disk. The periodic check runs only while
 * the site has a contact.
 */
export const problems = defineFeature({
  name: 'problems',
  needs: [
    'alerts',
    'cluster',
    'connected',
    'deps',
    'devices',
    'expiry',
    'notifications',
    'readings',
    'settings',
    'status',
    'store',
  ],
  start(site) {
    const { settings, clock, cluster, log } = site;
    const service = site.alerts();
    const outbox = site.notifications();
    if (service === undefined || outbox === undefined) return undefined;
    const { mirror } = outbox.host;
    const disk = new DiskWatch(site);
    const survey = new Survey(site, cluster.agreement.transport, disk);
    const notifier = new Notifier(site, service, outbox, survey);
    const suspects = new SuspectCheck(site, survey);
    suspects.start();
    const expiry = new ExpiryCount(site, survey);
    expiry.start();
    let isStopped = false;
    const isNeeded = (): boolean => (notifier.contact ?? notifier.toldContact) !== undefined;
    // A contact may become the site's when its user's account changes, of which no event tells.
    const mayBeNeeded = (): boolean => mirror.contacts.size > 0 || isNeeded();
    const retryLater = (error: unknown): void => log.debug({ reason: messageOf(error) }, 'failed to check the site');
    const check = async (): Promise<void> => {
      if (isNeeded()) await Promise.all([disk.check().catch(retryLater), notifier.check().catch(retryLater)]);
      if (!isNeeded()) disk.fullInDays = undefined;
      wake();
    };
    const timer = new OnDemandTimer(clock, CHECK_MS, check);
    const wake = (): void => void (mayBeNeeded() && !isStopped && timer.arm());
    outbox.host.keepRunning(mayBeNeeded);
    settings.onChange(wake);
    outbox.host.onChange(wake);
    wake();
    return {
      provides: { diskWatch: disk, expiry },
      observe: (batch, from, to) => expiry.observe(batch, from, to),
      status: () => ({ countsExpiry: expiry.current && true }),
      close: () => expiry.stop(),
      findings() {
        const notify = outbox.contacts.siteContact;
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
});
