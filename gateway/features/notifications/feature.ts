import type { Feature, Running } from '../../wiring/index.ts';
import { type Host, Notifications } from './notifications.ts';
import { contactRoutes } from './routes.ts';

interface Started extends Running {
  /** Undefined until the alerts feature calls `open`. */
  service?: Notifications;
  open(host: Host): Notifications;
}

/** Contacts, and the delivery of messages to people and programs. */
export const notifications: Feature<Started> = {
  name: 'notifications',
  start(site) {
    const { config, clock, deps, cluster } = site;
    const started: Started = {
      open(host) {
        const options = {
          site: config.site,
          keys: config,
          group: cluster.agreement.coordinator,
          transport: cluster.agreement.transport,
          author: cluster.author,
          siteContact: () => site.settings.current.notify,
          hasSettings: () => site.settings.state !== 'unloaded',
          people: { accounts: () => site.authenticator.directory },
          publish: site.broker.publish,
          stores: [site.store, ...site.copies],
          clock,
          trust: cluster.timeTrust,
          random: deps.random.fork('notifications'),
          log: deps.log,
        };
        started.service = new Notifications(options, host);
        for (const each of started.service.collections.all) site.collections.add(each);
        return started.service;
      },
      routes: (app) => started.service && contactRoutes(app, started.service),
      findings: () => started.service?.contacts.findings() ?? [],
    };
    return started;
  },
};
