/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which Services every node treats alike, which of their ports may be tested, and the digest of their endpoints. */
#include "common/api/comparable.h"

#include "common/api/endpointslice.h"
#include "common/kube/stream.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define ANNOTATION(key, value) ",'annotations':{'" key "':'" value "'}"

static const struct {
        const char *meta, *spec;
        bool comparable;
} services[] = {
        { "", "", true },
        { "", ",'externalTrafficPolicy':'Cluster','internalTrafficPolicy':'Cluster','sessionAffinity':'None'",
                true },
        { "", ",'loadBalancerSourceRanges':[]", true },
        { ANNOTATION("service.kubernetes.io/topology-mode", "disabled"), "", true },
        { ANNOTATION("service.beta.kubernetes.io/load-balancer-source-ranges", ""), "", true },
        { "", ",'externalTrafficPolicy':'Local'", false },
        { "", ",'internalTrafficPolicy':'Local'", false },
        { "", ",'sessionAffinity':'ClientIP'", false },
        { "", ",'trafficDistribution':'PreferClose'", false },
        { "", ",'loadBalancerSourceRanges':['10.0.0.0/8']", false },
        { ANNOTATION("service.beta.kubernetes.io/load-balancer-source-ranges", "10.0.0.0/8"), "", false },
        { ANNOTATION("service.kubernetes.io/topology-mode", "Auto"), "", false },
        { ANNOTATION("service.kubernetes.io/topology-aware-hints", "auto"), "", false },
        { ANNOTATION("service.cilium.io/node", "edge"), "", false },
        { ANNOTATION("service.cilium.io/node-selector", "a=b"), "", false },
        { ",'labels':{'service.kubernetes.io/service-proxy-name':'other'}", "", false },
};

TEST(settings_that_depend_on_the_node_or_client, .rows = ARRAY_LEN(services))
{
        static const object_decode_fn decoders[] = { service_decode, service_decode_brief,
                service_decode_announced };

        for (size_t i = 0; i < ARRAY_LEN(decoders); i++) {
                CLEANUP(object_freep)
                struct object *o = object_from(decoders[i],
                        "{'metadata':{'name':'s'%s},'spec':{'ports':[{'port':80}]%s}}", services[_i].meta,
                        services[_i].spec);

                ck_assert_int_eq(comparable_service(service_of(o), false), services[_i].comparable);
                ck_assert(!comparable_service(service_of(o), true));
        }
}

TEST(udp_is_not_comparable)
{
        CLEANUP(object_freep)
        struct object *o = object_from(
                service_decode, "{'metadata':{'name':'s'},'spec':{'ports':[{'port':53,'protocol':'UDP'}]}}");

        ck_assert(!comparable_service(service_of(o), false));
}

#define FORWARDING_CHECK(value) "'metallb.io/forwarding-check':'" value "'"
#define LEGACY_CHECK(value)     "'metallb.universe.tf/forwarding-check':'" value "'"
#define HTTP                    "{'port':80}"

static const struct {
        const char *ports, *annotations;
        uint16_t tested;
} exemptions[] = {
        { "{'port':22,'targetPort':2222}", "", 0 },
        { "{'port':2222,'targetPort':22}", "", 0 },
        { "{'port':2222,'name':'ssh'}", "", 0 },
        { "{'port':2222,'targetPort':'ssh'}", "", 0 },
        { "{'port':2222,'appProtocol':'ssh'}", "", 0 },
        { "{'port':2222,'appProtocol':'SSH'}", "", 0 },
        { "{'port':443},{'port':22}," HTTP ",{'port':23,'name':'ssh'}", "", 80 },
        { "{'port':2222,'name':'sshd','targetPort':'no-ssh','appProtocol':'http'}", "", 2222 },
        { "{'port':21,'targetPort':220}", "", 21 },
        { HTTP, FORWARDING_CHECK("false"), 0 },
        { HTTP, FORWARDING_CHECK("ture"), 0 },
        { HTTP, FORWARDING_CHECK(""), 0 },
        { HTTP, FORWARDING_CHECK("true"), 80 },
        { HTTP, FORWARDING_CHECK(" TRue "), 80 },
        { "{'port':22}", FORWARDING_CHECK("true"), 0 },
        { HTTP, LEGACY_CHECK("false"), 0 },
        { HTTP, LEGACY_CHECK("false") "," FORWARDING_CHECK("true"), 80 },
        { HTTP, LEGACY_CHECK("true") "," FORWARDING_CHECK("false"), 0 },
};

TEST(exempt_ports_are_not_tested, .rows = ARRAY_LEN(exemptions))
{
        static const object_decode_fn decoders[] = { service_decode, service_decode_brief,
                service_decode_announced };

        for (size_t i = 0; i < ARRAY_LEN(decoders); i++) {
                CLEANUP(object_freep)
                struct object *o = object_from(decoders[i],
                        "{'metadata':{'name':'s','annotations':{%s}},'spec':{'type':'LoadBalancer','ports':[%s]}}",
                        exemptions[_i].annotations, exemptions[_i].ports);

                ck_assert_uint_eq(service_of(o)->tcp_port, exemptions[_i].tested);
                ck_assert_int_eq(comparable_service(service_of(o), false), exemptions[_i].tested != 0);
        }
}

/* The Service is so large that the field mask applies, and it has more unknown annotations than are read. */
TEST(exemptions_hold_in_a_large_service, .rows = ARRAY_LEN(exemptions))
{
        CLEANUP(buf_fini) struct buf meta = {}, spec = {};
        CLEANUP(object_freep) struct object *o = nullptr;

        buf_addf(&meta, "'annotations':{'example.com/note':'%0*d'", (int)STREAM_WHOLE_MAX, 0);
        for (int i = 0; i <= SERVICE_ANNOTATIONS_MAX; i++)
                buf_addf(&meta, ",'metallb.io/a%d':''", i);
        buf_addf(&meta, "%s%s}", *exemptions[_i].annotations ? "," : "", exemptions[_i].annotations);
        buf_addf(&spec, "'type':'LoadBalancer','ports':[%s]", exemptions[_i].ports);
        o = object_make_listed_service(&(struct object_text){ "d", "s", 0, meta.p, spec.p, nullptr });
        ck_assert_uint_eq(service_of(o)->tcp_port, exemptions[_i].tested);
}

#define A(more) "{'addresses':['10.0.0.1']" more "}"
#define B(more) "{'addresses':['10.0.0.2']" more "}"

static struct endpointslice slice(const char *endpoints, int port)
{
        CLEANUP(object_freep)
        struct object *o = object_from(endpointslice_decode,
                "{'metadata':{'name':'s'},'endpoints':[%s],'ports':[{'port':%d}]}", endpoints, port);

        return (struct endpointslice){ .digest = endpointslice_of(o)->digest,
                .has_hints = endpointslice_of(o)->has_hints };
}

static const struct {
        const char *endpoints;
        int port;
        bool same, has_hints;
} slices[] = {
        { A(",'conditions':{'ready':true},'hints':{}"), 80, true, false },
        { A("") "," B(",'conditions':{'ready':false}"), 80, true, false },
        { A(",'hints':{'forZones':[{'name':'z'}]}"), 80, true, true },
        { A(""), 81, false, false },
        { B(""), 80, false, false },
        { "{}", 80, false, false },
        { A("") "," B(""), 80, false, false },
        { A(",'nodeName':'n1'"), 80, false, false },
        { A(",'targetRef':{'uid':'u'}"), 80, false, false },
        { A(",'conditions':{'ready':false,'serving':true,'terminating':true}"), 80, false, false },
};

TEST(digest_follows_the_usable_endpoints, .rows = ARRAY_LEN(slices))
{
        const struct endpointslice s = slice(slices[_i].endpoints, slices[_i].port);

        ck_assert_int_eq(s.digest == slice(A(""), 80).digest, slices[_i].same);
        ck_assert_int_eq(s.has_hints, slices[_i].has_hints);
}

TEST(digests_add_up)
{
        ck_assert_uint_eq(slice(B("") "," A(""), 80).digest,
                (uint16_t)(slice(A(""), 80).digest + slice(B(""), 80).digest));
}

UNIT_MAIN();
