import { z } from 'zod';

export const encryptionKeyFileSchema = z
  .string()
  .min(1)
  .optional()
  .describe(
    'Encrypts `dataDir`, including existing data, with the key in this file. Default: the systemd credential `lattice-encryption-key`, else the last one used, else no encryption.',
  );
