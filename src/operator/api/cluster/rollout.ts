import * as z from 'zod';
import { etcdTsVersion } from '../../../version.ts';
import {
  containerSecurity,
  fields,
  kubernetesObject,
  kubernetesTypes,
  propertiesOf,
} from '../kubernetes-types.ts';
import { containerResources, podAdditionFields, podMetadata, textMap } from '../pod-fields.ts';
import {
  blankable,
  type Checks,
  celText,
  checked,
  choice,
  flag,
  integer,
  list,
  object,
  operatorDefault,
  type Parsed,
  reported,
  text,
  withRules,
} from '../schema.ts';
import {
  experimentalPrefix,
  flagsWithValue,
  isDestructive,
  optionConflict,
  optionError,
  optionPatterns,
  refusedFlags,
} from './etcd-options.ts';

/** Matches the etcd versions in other operators' manifests; etcd-ts versions are lower. */
export const etcdVersionPattern = /^v?3\.[0-9]+\.[0-9]+(-(alpha|beta|rc)\.[0-9]+)?$/;

const image = {
  version: blankable(
    text(
      `Image tag of the members, such as v${etcdTsVersion}. Without it a cluster keeps ` +
        'the one that the operator had at its creation. A version of etcd, ' +
        'such as v3.5.21, is ignored with a warning, unless imageRegistry is set. ' +
        'For any other tag, use image.',
      {
        maxLength: 64,
        pattern: /^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$/,
        expected: 'a version such as v1.2.3; for any other tag, use spec.image',
      },
    ),
  ),
  imageRegistry: blankable(
    text("Image repository without a tag. Default: the operator's own.", { maxLength: 255 }),
  ),
  image: blankable(
    text('A whole image reference, instead of imageRegistry and version.', { maxLength: 512 }),
  ),
};

type Image = Parsed<z.ZodObject<typeof image>>;

/** Checks of the spec as a whole, because they concern several of its fields. */
export const imageChecks: Checks<Image> = {
  rules: [
    {
      rule: '!has(self.image) || (!has(self.version) && !has(self.imageRegistry))',
      message: 'image excludes version and imageRegistry',
      holds: (self) => !self.image || !(self.version ?? self.imageRegistry),
    },
  ],
  review(spec, { note }) {
    if (!hasEtcdVersion(spec)) return;
    note(
      `.version ${spec.version} is a version of etcd, not of etcd-ts, and is ignored: leave it ` +
        `out, or write one of etcd-ts such as v${etcdTsVersion}`,
    );
  },
};

export function withoutEtcdVersion<T extends Image>(spec: T): T {
  return hasEtcdVersion(spec) ? { ...spec, version: undefined } : spec;
}

/**
 * Whether `version` is a version of etcd by mistake. With a custom registry it is taken as given,
 * because an etcd-ts image there may have such a tag.
 */
function hasEtcdVersion({ version = '', imageRegistry }: Image): boolean {
  return etcdVersionPattern.test(version) && imageRegistry === undefined;
}

const flagPattern = (names: readonly string[]): string =>
  `^--(${experimentalPrefix})?(${names.join('|')})`;

/**
 * The list is validated as a whole, and only when it changes. A cluster with an option that was
 * stored before a rule forbade it can still be scaled and updated, but must drop that option with
 * the next change of the list.
 */
const etcdOptions = checked(
  list(
    'Server flags, --flag=value each, such as --election-timeout=2000.',
    text('', { maxLength: 512 }),
    64,
  ),
  {
    rules: [
      {
        rule: `self.all(option, option.matches(${celText(optionPatterns.form.source)}))`,
        message: 'each option must be of the form --flag=value',
      },
      {
        rule: `!self.exists(option, option.matches(${celText(`${flagPattern(flagsWithValue)}$`)}))`,
        message: 'only flags that are true or false may stand without a value: write --flag=value',
      },
      ...refusedFlags.map(({ names, reason, mayBeOff }) => {
        const isRefused =
          `option.matches(${celText(`${flagPattern(names)}(=.*)?$`)})` +
          (mayBeOff ? ` && !option.matches(${celText(optionPatterns.off.source)})` : '');
        const message = `each of these ${reason}: ${names.join(', ')}`;
        return { rule: `!self.exists(option, ${isRefused})`, message };
      }),
    ],
    review(options, { doubt }) {
      for (const complaint of [...options.map(optionError), optionConflict(options)]) {
        if (complaint !== undefined) doubt(`: ${complaint}`);
      }
    },
  },
).transform((options) => options.filter((option) => !isDestructive(option)));

/**
 * The members' container always has these settings. The first release also accepted other values,
 * so stored clusters may have them.
 */
const fixedSecurity = {
  allowPrivilegeEscalation: false,
  privileged: false,
  readOnlyRootFilesystem: true,
};

const securityFields = { ...kubernetesTypes.podSecurity, ...containerSecurity };

const securityContext = checked(
  kubernetesObject<Record<string, unknown>>(
    'The pod context, merged over the default (non-root 65532, RuntimeDefault). The ' +
      'container always has a read-only root, no capabilities and no privilege escalation.',
    securityFields,
  ),
  {
    review(context, { doubt }) {
      for (const [field, fixed] of Object.entries(fixedSecurity)) {
        if ((context[field] ?? fixed) !== fixed) doubt(`.${field} must be ${fixed} or left out`);
      }
    },
  },
).meta({
  properties: {
    ...propertiesOf(securityFields),
    ...Object.fromEntries(
      Object.entries(fixedSecurity).map(([field, fixed]) => [
        field,
        { type: 'boolean', enum: [fixed], description: 'Accepted, but cannot be changed.' },
      ]),
    ),
  },
});

type Resources = Partial<Record<'requests' | 'limits', Record<string, string | number>>>;

const dnsConfig = object('Resolver settings, as in a Pod.', {
  nameservers: list('Addresses of name servers.', text(''), 3).exactOptional(),
  searches: list('Search domains.', text(''), 32).exactOptional(),
  options: list(
    'Options of the resolver.',
    object('', {
      name: text('Such as ndots.', { minLength: 1 }),
      value: text('Its value, if it takes one.').exactOptional(),
    }),
  ).exactOptional(),
});

const podFields = z.object({
  affinity: kubernetesObject(
    'Scheduling constraints, as in a Pod.',
    kubernetesTypes.affinity,
  ).exactOptional(),
  nodeSelector: textMap('Labels that a node must have.').exactOptional(),
  tolerations: list(
    'Tolerations, as in a Pod.',
    kubernetesObject('', kubernetesTypes.toleration),
  ).exactOptional(),
  topologySpreadConstraints: list(
    'Default: spread over zones and nodes where possible.',
    kubernetesObject('', kubernetesTypes.topologySpread),
  ).exactOptional(),
  resources: containerResources<Resources>(
    "Requests and limits of the etcd container. Default: the chart's defaultMemberRequests.",
  ).exactOptional(),
  priorityClassName: text('The PriorityClass of the pods.').exactOptional(),
  schedulerName: text('The scheduler of the pods.').exactOptional(),
  imagePullSecrets: list(
    'Secrets for pulling the image.',
    kubernetesObject<{ name?: string }>('', fields('name')),
  ).exactOptional(),
  imagePullPolicy: choice('When to pull the image.', [
    'Always',
    'IfNotPresent',
    'Never',
  ]).exactOptional(),
  securityContext: securityContext.exactOptional(),
  ...podAdditionFields(),
  runtimeClassName: text('The RuntimeClass of the pods.').exactOptional(),
  hostUsers: flag(
    'If false, the pods run in user namespaces. Needs Kubernetes 1.33.',
  ).exactOptional(),
  dnsPolicy: choice('As in a Pod. Names of Services must still resolve.', [
    'ClusterFirst',
    'ClusterFirstWithHostNet',
    'Default',
    'None',
  ]).exactOptional(),
  dnsConfig: dnsConfig.exactOptional(),
});

const podSpec = withRules(podFields.describe('The fields of a Pod that may be set.'), {
  rule:
    "!has(self.dnsPolicy) || self.dnsPolicy != 'None' || (has(self.dnsConfig) && " +
    'has(self.dnsConfig.nameservers) && size(self.dnsConfig.nameservers) > 0)',
  message: 'dnsPolicy None needs dnsConfig.nameservers',
  holds: (self) => self.dnsPolicy !== 'None' || Boolean(self.dnsConfig?.nameservers?.length),
});

const metadata = podMetadata('Labels and annotations of the pods.').transform(
  ({ labels = {}, annotations = {} }) => ({ labels, annotations }),
);

const podTemplate = object(
  'Added to the members’ pods. A change rolls through: followers first, leader last.',
  {
    metadata: operatorDefault(metadata, {}),
    spec: operatorDefault(podSpec, {}),
  },
);

export const rolloutFields = {
  spec: {
    ...image,
    etcdOptions: operatorDefault(etcdOptions, []),
    podTemplate: operatorDefault(podTemplate, {}),
  },
  status: {
    lastGoodTemplate: reported('The last template with which all members were healthy.', {
      hash: text('Its hash.'),
      image: text('Its image.'),
      template: text('Its image, options, pod template and TLS stage, as JSON.'),
      dataFormat: integer('The newest data format that its image opens, if it says so.').optional(),
      release: text('The release that its members report.').optional(),
    }).optional(),
    assignedUserIds: flag('True if the pods leave their user IDs to the platform.').optional(),
    defaultRequests: textMap(
      'The requests that the operator chose when the cluster was new. Each applies unless ' +
        'podTemplate has a request or a limit for its resource.',
    ).optional(),
    updatedMembers: integer('Members that run with the current template.').default(0),
    currentVersion: text(
      'The lowest version that a member reports; empty while none does.',
    ).default(''),
  },
};
