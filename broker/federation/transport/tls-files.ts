import { z } from 'zod';

/**
 * With caFile, both ends must present a certificate signed by that CA. Without it, only the listener is verified, against the
 * system CAs.
 */
export const linkTlsSchema = z
  .strictObject({
    certFile: z.string().min(1).optional().describe("PEM file of this broker's certificate."),
    keyFile: z.string().min(1).optional().describe('PEM file of the private key.'),
    caFile: z.string().min(1).optional().describe('PEM file of the CA; enables mutual TLS. Default: system CAs.'),
  })
  .refine(({ certFile, keyFile }) => (certFile === undefined) === (keyFile === undefined), {
    message: 'certFile and keyFile must be set together',
  });

export type LinkTls = z.output<typeof linkTlsSchema>;
