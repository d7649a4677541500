import { z } from 'zod';

/**
 * PEM files of a broker's links. The certificate is shown to the other end; with caFile the other end has to show one that
 * this authority signed, whichever end dialed. Without caFile the system's authorities count, and only a listener is asked.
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
