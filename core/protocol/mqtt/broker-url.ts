import { z } from 'zod';

const SCHEME = /^(mqtts?|wss?):\/\/[^/\s]+/;

/** A broker's URL. It may not contain credentials, because it is logged. */
export const brokerUrlSchema = z
  .string()
  .regex(SCHEME, 'a broker URL must be mqtt://host:port, mqtts://, ws:// or wss://')
  .refine((url) => URL.canParse(url), 'invalid host or port (at most 65535)')
  .refine((url) => !url.includes('@'), 'the URL must not contain credentials; use username and password');
