import { flag } from '../schema.ts';

export const deletionFields = {
  spec: {
    deletionProtection: flag(
      'If true, the API server refuses to delete this EtcdCluster or its namespace. Needs the ' +
        'admission policies that come with the CRDs.',
    ).exactOptional(),
  },
  status: {},
};
