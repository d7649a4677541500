/** A notification as a service needs it. `title`, `text` and `json` may contain text from devices and users. */
export interface Message {
  title: string;
  text: string;
  state: 'firing' | 'resolved' | 'test';
  severity?: 'critical' | 'warning' | 'info' | undefined;
  /** Set if there is nothing to wake anybody for: an automation has switched, or the site is back after an outage. */
  isRoutine?: boolean | undefined;
  /** The alert's page. `text` ends with it too, unless it opens only on the site's own machine. */
  link?: string | undefined;
  /** Set for a critical alert, which a service may repeat until it is acknowledged. The id is used to cancel the repeats. */
  emergencyId?: string | undefined;
  /** The notification as it is published on MQTT. */
  json: object;
}

export interface WebhookRequest {
  /** Default: the destination's. */
  url?: URL;
  headers?: Record<string, string>;
  /** An object is sent as JSON. */
  body: string | object;
}

/** Everything that gateways, the CLI and the console need to know about a service that takes notifications over HTTP. */
export interface WebhookService<Name extends string = string> {
  /** The value of `--format`. */
  name: Name;
  title: string;
  /** The form of the service's URLs, for help texts. */
  example: string;
  /** Matches the host and path of the URLs that get this format by default. */
  urls?: RegExp;
  /** Why the service could not deliver anything sent to this URL. */
  urlFault?: (url: URL) => string | undefined;
  request: (message: Message, url: URL) => WebhookRequest;
  /** For a service that keeps repeating a critical notification, such as Pushover: builds the request that stops the repeats. */
  cancel?: (emergencyId: string, url: URL) => WebhookRequest;
  /** Set if the service limits a sender's messages per day, so that reminders must be rationed. */
  hasDailyQuota?: boolean;
  /** What to check after each HTTP status. */
  hints?: Record<number, string>;
  /** For a service that reports failures in the body of a 200 response: the status that the body stands for, if any. */
  statusIn?: (body: string) => number | undefined;
}

/** Shortens a text to `lengthMax` UTF-16 units, since services refuse a longer message as a whole. */
export function truncated(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1).replace(/[\uD800-\uDBFF]$/, '')}…`;
}
