# SPDX-License-Identifier: Apache-2.0
# One non-recursive Makefile. `make help` lists the targets.
#
# VARIANT selects the compiler options: release (default), debug, asan (ASan+UBSan), tsan, cov, fuzz (clang's
# libFuzzer), compare. Release binaries go to build/, the others to build/<variant>/. BUILD sets the build directory.

VARIANT ?= release
BUILD   ?= build
# test/deps puts clang and Python into its cache, and gcc if this machine's is too old. An installation often runs as root, so it takes
# no tools from there.
ifeq ($(filter install uninstall,$(MAKECMDGOALS)),)
export PATH := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/metallb-c-lab/bin:$(PATH)
endif
CC      := $(if $(filter fuzz,$(VARIANT)),clang,$(if $(filter default undefined,$(origin CC)),gcc,$(CC)))
CCACHE  := $(shell command -v ccache 2>/dev/null)
PROGS   := controller speaker
APPS   := $(PROGS) cli
Q       := $(if $(V),,@)
CLANG   := $(findstring clang,$(CC))
O       := $(BUILD)/obj/$(VARIANT)$(if $(CLANG),-clang)
BIN     := $(BUILD)$(if $(filter release,$(VARIANT)),,/$(VARIANT))$(if $(CLANG),$(if $(filter fuzz,$(VARIANT)),,/clang))

VERSION ?= $(shell cat VERSION)
comma   := ,
MSGPACK := $(shell pkg-config --exists msgpack-c 2>/dev/null && echo msgpack-c || echo msgpack)
PLUGIN_PKGS := libcurl libcjson yaml-0.1 libuv openssl
PKGS    := $(PLUGIN_PKGS) libpcap libpcre2-8 $(MSGPACK)
# The oldest versions that PART=compilers tests. docs/development/building.md lists them.
MINIMUMS := libcurl:7.81 libcjson:1.7.15 yaml-0.1:0.2.2 libuv:1.43 openssl:3.0 libpcap:1.10 libpcre2-8:10.37 $(MSGPACK):3.3
FOUND   := $(shell for p in $(PKGS); do pkg-config --exists $$p 2>/dev/null && echo $$p; done)
PKGCF   := $(shell pkg-config --cflags $(FOUND) 2>/dev/null)
LIBS    := -Wl,--as-needed $(shell pkg-config --libs $(FOUND) 2>/dev/null) -lm -lpthread
# The programs link the minimal libcurl and libpcap of packaging/minimal-libs if those have been built.
ifndef LEAN
LEAN    := $(wildcard $(shell packaging/minimal-libs-dir 2>/dev/null))
endif
LEANLIBS := $(if $(LEAN),-Wl$(comma)--as-needed $(LEAN)/lib/libcurl.a $(LEAN)/lib/libpcap.a -lnghttp2) $(LIBS)
# STATIC=1 links statically, for the images: as static PIE, except on ARMv7, where glibc does not support that.
# With PKG_CONFIG_PATH=$(LEAN)/lib/pkgconfig the packaged libcurl, libpcap and cJSON are not needed.
ifdef STATIC
STATIC_LIBS ?= -lnghttp2 -lssl -lcrypto -lyaml -luv_a -lpcre2-8 -lmsgpackc
LEANLIBS := $(LEAN)/lib/libcurl.a $(LEAN)/lib/libpcap.a $(LEAN)/lib/libcjson.a $(STATIC_LIBS) -lm -lpthread
endif
TLIBS   := $(shell pkg-config --libs check 2>/dev/null)
MACHINE := $(shell $(CC) -dumpmachine 2>/dev/null)
# Use a 64-bit time_t on 32-bit ARM, as packaging/minimal-libs does.
ARM32   := $(filter arm%,$(MACHINE))
TIME64  := $(if $(ARM32),-D_FILE_OFFSET_BITS=64 -D_TIME_BITS=64)

# Warnings are errors only with WERROR=1, which CI and `make lint` set, so that a new compiler breaks no user's build or tests.
STRICT  := $(if $(filter 1,$(WERROR)),-Werror)
WARN    := -Wall -Wextra -Wshadow -Wpointer-arith -Wcast-qual -Wstrict-prototypes -Wmissing-prototypes \
           -Wwrite-strings -Wvla -Wformat=2 -Wundef -Wimplicit-fallthrough -Wnull-dereference \
           $(if $(CLANG),,-Wjump-misses-init -Wlogical-op -Wduplicated-cond)
# Some compilers predefine another level.
FORTIFY := -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3
# Only an array that is declared with [] may be longer than its type says. The sanitizers get this too, so that they find a violation.
BOUNDS  := -fstrict-flex-arrays=3
# ARMv7 has no control-flow protection, and on riscv64 it needs extensions that Debian does not require.
CONTROL_FLOW := $(if $(filter x86_64-%,$(MACHINE)),-fcf-protection=full)$(if $(filter aarch64-%,$(MACHINE)),-mbranch-protection=standard)
HARDENING := $(FORTIFY) $(BOUNDS) $(CONTROL_FLOW) -fstack-protector-strong -fstack-clash-protection -ftrivial-auto-var-init=zero
# The programs of the images record their compiler options, so that anyone can check them.
OPT_release := -O2 -g $(HARDENING) $(if $(STATIC),-frecord-gcc-switches)
# For test/codehash.py: optimized code that does not depend on file names, line numbers or assertions.
OPT_compare := -O2 -DNDEBUG -D__FILE__=0 -D__LINE__=0 -Wno-builtin-macro-redefined -w
OPT_debug   := -Og -g3
# Under ASan, fill uninitialized variables with a pattern. They are often zero by chance, which hides bugs.
OPT_asan    := -O1 -g -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer -ftrivial-auto-var-init=pattern $(BOUNDS)
OPT_tsan    := -O1 -g -fsanitize=thread
OPT_cov     := -O0 -g --coverage
OPT_fuzz    := -O1 -g -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all $(BOUNDS)
ifeq ($(OPT_$(VARIANT)),)
$(error VARIANT is one of release debug asan tsan cov fuzz compare, not "$(VARIANT)")
endif
STANDARD := -std=gnu23
# Keep the checkout's path out of the objects, so that ccache hits in every clone.
CCALL   := $(STANDARD) -D_GNU_SOURCE $(TIME64) -I. $(PKGCF) $(OPT_$(VARIANT)) $(WARN) -fPIE -DVERSION='"$(VERSION)"' \
           '-ffile-prefix-map=$(CURDIR)=.' $(CFLAGS)
LDALL   := $(OPT_$(VARIANT)) $(if $(STATIC),-static$(if $(ARM32),,-pie),-pie) -Wl,-z,relro,-z,now $(LDFLAGS)
# The gate links some 200 test programs with sanitizers. gold does that three times as fast as the default linker. With clang's ASan
# it prints over 100 warnings for each program.
FASTLD  := $(if $(CLANG),,$(if $(filter asan tsan,$(VARIANT)),$(if $(shell command -v ld.gold 2>/dev/null),-fuse-ld=gold)))

SRC     := $(sort $(shell find common $(APPS) -name '*.c' 2>/dev/null))
LIBOBJ  := $(patsubst %.c,$(O)/%.o,$(filter-out $(APPS:%=%/main.c),$(SRC)))
BINS    := $(PROGS:%=$(BIN)/%) $(BIN)/kubectl-metallb
UNITSRC := $(sort $(shell find test/unit -name 'check_*.c' 2>/dev/null))
UNITS   := $(patsubst %.c,$(BIN)/unit/%,$(notdir $(UNITSRC)))
FUZZERS := $(patsubst test/fuzz/%.c,$(BIN)/fuzz/%,$(sort $(wildcard test/fuzz/fuzz_*.c)))
SIM     := $(BIN)/sim
SIMOBJ  := $(patsubst %.c,$(O)/%.o,$(wildcard test/sim/*.c))
SIMWRAP := swim_self_alive_msg swim_handle_ack swim_queue_retransmit_limit swim_fast_ping_missed swim_fast_ping_due swim_handle_alive swim_handle_dead swim_handle_suspect \
	   failover_new failover_on_check_reply failover_witnessed_throughout
LABTOOLS := $(patsubst test/lab/%.c,$(BIN)/lab/%,$(wildcard test/lab/*.c))
CLUSTER := $(patsubst test/cluster/%.c,$(BIN)/cluster/%,$(wildcard test/cluster/*.c))
INTEROP := $(patsubst test/interop/%.c,$(BIN)/interop/%,$(wildcard test/interop/*.c))
# The plugin as users build it, with the system's libcurl. That has other features and defaults than the minimal one.
SYSTEM_PLUGIN := $(BIN)/system-libcurl/kubectl-metallb
# Every unit test links these objects, which replace library functions. The fixtures are in an archive, because linking all of them
# would pull the whole project into each test.
HOOKS   := $(patsubst %,$(O)/test/lib/%.o,clock keys)
FIXTURES := $(filter-out $(HOOKS),$(patsubst %.c,$(O)/%.o,$(wildcard test/lib/*.c test/lib/*/*.c)))
WRAP    := -Wl,--wrap=EVP_PKEY_Q_keygen,--wrap=_mark_point

# clangd finds this file in build/. Only the default build writes it, so that the editor's flags do not change with each test run.
COMPILE_COMMANDS := $(if $(STATIC)$(filter-out $(BUILD),$(BIN)),,$(BUILD)/compile_commands.json)

# The Python interpreter for the tests, created by test/deps.
PY      = $(shell test/deps --python)
# Runs all steps of a target in one shell, so that sudo asks for a password only once, and before the first step.
WITH_PRIVILEGES := test/privileged --parent sh -ec
QUIET_MAKE = $(MAKE) -s -j$$(nproc)
# The sanitizers' libraries of gcc 12 and older can crash at startup if the kernel randomizes addresses with more than 28 bits.
RUN_TESTS = setarch --addr-no-randomize $(PY) -m test.run

# `make install` copies the plugin to $(DESTDIR)$(PREFIX)/bin.
PREFIX  ?= /usr/local
MAN1    = $(DESTDIR)$(PREFIX)/share/man/man1

.PHONY: all plugin install uninstall deploy migrate migrate-back cluster-images load-images unload-images \
	demo images images-multiarch chart dist publish github-release test test-all unit e2e \
	replay fuzzers labtools sim fuzz bench lint format manifests docs site scan picture deps deps-all list-parts check-deps check-prefix \
	check-compiler check-tag help clean FORCE
.SECONDARY:
all: $(BINS) $(COMPILE_COMMANDS) ## build the controller, the speaker and the kubectl plugin in build/

##@ Build and install
plugin: $(BIN)/kubectl-metallb $(BUILD)/kubectl-metallb.1 ## build only the kubectl plugin, which needs fewer libraries
install: check-prefix plugin ## install the kubectl plugin, its man page and its shell completion; PREFIX=/usr/local, DESTDIR=
	$(Q)mkdir -p '$(DESTDIR)$(PREFIX)/bin' '$(MAN1)'
	$(Q)install -m 644 $(BUILD)/kubectl-metallb.1 '$(MAN1)/kubectl-metallb.1'
	$(Q)install -m 755 $(BIN)/kubectl-metallb '$(DESTDIR)$(PREFIX)/bin/kubectl-metallb'
	$(Q)ln -sf kubectl-metallb '$(DESTDIR)$(PREFIX)/bin/kubectl_complete-metallb'
	@echo 'Installed $(DESTDIR)$(PREFIX)/bin/kubectl-metallb. Run it as: kubectl metallb status'
uninstall: check-prefix ## remove the files of make install
	$(Q)rm -f '$(DESTDIR)$(PREFIX)/bin/kubectl-metallb' '$(DESTDIR)$(PREFIX)/bin/kubectl_complete-metallb' '$(MAN1)/kubectl-metallb.1'
# make exports the variables of its command line, such as REGISTRY, to the scripts in packaging/.
deploy: ## build the images, load them into the nodes, and install the chart in the current kubectl context; REGISTRY=registry.example/me pushes them instead
	$(Q)VERSION=$(VERSION) packaging/deploy
migrate: ## replace MetalLB in the current kubectl context, one node at a time; takes the variables of make deploy, and YES=1 skips the question
	$(Q)VERSION=$(VERSION) packaging/migrate forward
migrate-back: ## return to the MetalLB that make migrate has replaced, one node at a time
	$(Q)VERSION=$(VERSION) packaging/migrate back
cluster-images: ## build the images, load them into the nodes or push them to REGISTRY, and print the values to commit; changes no workload
	$(Q)VERSION=$(VERSION) packaging/cluster-images cluster
load-images: ## like make cluster-images, but always load the images into the nodes
	$(Q)VERSION=$(VERSION) packaging/cluster-images load
unload-images: ## remove the loaded images from the nodes, after an uninstallation
	$(Q)VERSION=$(VERSION) packaging/cluster-images unload
images: ## build controller.tar, speaker.tar and their SBOMs in build/images, with docker, podman or buildah
	$(Q)VERSION=$(VERSION) packaging/images $(BUILD)/images
images-multiarch: ## build images for amd64, arm64, ARMv7 and riscv64: controller.oci.tar and speaker.oci.tar in build/images
	$(Q)VERSION=$(VERSION) packaging/images --platforms $(BUILD)/images
scan: ## check the images for fixed vulnerabilities with Trivy; REGISTRY=registry.example/me and TAG select pushed ones
	$(Q)command -v trivy >/dev/null || test/deps --scanners
	$(Q)PATH=$$PATH:$$(test/deps --dir) VERSION=$(VERSION) packaging/scan $(BUILD)/images
chart: ## package the chart as build/metallb-VERSION.tgz; does not need helm
	$(Q)VERSION=$(VERSION) charts/pack $(BUILD)
clean: ## delete build/
	rm -rf $(BUILD)

##@ Try and test (Debian or Ubuntu)
demo: ## show IP assignment, failover and BGP on a local three-node cluster; KEEP=1 leaves the cluster running
	$(Q)$(WITH_PRIVILEGES) 'test/deps --demo --packages; $(QUIET_MAKE) check-deps; test/deps --demo; \
		echo "Building the programs (about 1 min the first time). The demo then takes about 1 min."; \
		$(QUIET_MAKE) all $(BIN)/lab/probe >/dev/null; \
		exec python3 -m test.lab.demo $(if $(KEEP),--keep)'
test: ## run the tests that every change must pass: lint, unit tests under sanitizers, fuzz corpora, end-to-end tests
	$(Q)$(WITH_PRIVILEGES) 'test/deps --packages; $(QUIET_MAKE) check-deps; test/deps; exec $(RUN_TESTS)'
test-all: ## run all tests, which takes hours; PART=failover runs one part (docs/development/testing.md lists them)
	$(Q)$(WITH_PRIVILEGES) 'test/deps --all; \
		$(foreach part,versions compilers,$(if $(filter all $(part),$(or $(PART),all)),test/deps --$(part);)) \
		exec $(RUN_TESTS) $(or $(PART),all)'
unit: $(T:%=$(BIN)/unit/%) ## run the unit tests; T=check_ip runs one file and CASE=name one of its tests, VARIANT=asan adds sanitizers
	$(Q)$(if $(T),test/unit/run $^,$(WITH_PRIVILEGES) '$(QUIET_MAKE) unit T="$(notdir $(UNITS))"')
e2e: ## run the Python test file T=test_webhook, or with CASE=name some of its tests
	$(Q)test/privileged --parent $(PY) -m test.one "$(CASE)" $(T)
lint: ## check formatting, includes, complexity, types and compiler warnings; CHECKS='format includes' runs some
	$(Q)$(PY) -m test.lint $(CHECKS)
fuzz: ## fuzz every target for FUZZ_SECONDS each (default 60); findings go to build/finds
	$(Q)test/fuzz/run $(or $(FUZZ_SECONDS),60)
replay: $(FUZZERS) ## run the fuzz corpora through their targets (not with VARIANT=fuzz)
	$(Q)for f in $(FUZZERS); do echo "  $${f##*/}"; $$f test/corpus/$${f##*/fuzz_} || exit 1; done
sim: $(SIM) ## build the memberlist and failover simulator; run it as build/sim --rounds 100
bench: deps-all ## run the benchmarks; PART=soak runs one, and COMPARE=1 compares with the previous release
	$(Q)$(MAKE) -s all labtools
	$(Q)$(PY) -m test.bench$(if $(filter 1,$(COMPARE)),.against_release) $(PART)
deps: ## install the packages and build the tools that make test needs
	$(Q)test/deps
deps-all: ## install what make test-all and make bench need
	$(Q)test/deps --all
lint: export WERROR := 1
fuzzers: $(FUZZERS)
labtools: $(LABTOOLS) $(CLUSTER) $(INTEROP) $(SYSTEM_PLUGIN)
list-parts: # for the matrix of the nightly workflow
	@python3 -m test.run --list

##@ Generate and release
format: ## format the C files with clang-format, and wrap the Markdown pages
	$(Q)python3 -m test.lint.format
manifests: deps ## generate manifests/metallb.yaml and the table of values in the chart's README
	$(Q)$(PY) manifests/generate
docs: all ## generate docs/flags.md from the output of --help
	$(Q)python3 docs/generate-flags $(BIN)
site: ## build the manual as a static site in build/site; needs Python 3.15 and Node.js 26
	$(Q)packaging/site/build $(BUILD)
picture: deps-all ## draw docs/dashboard.svg from the metrics of a test cluster
	$(Q)$(MAKE) -s all labtools
	$(Q)$(PY) -m test.lab.picture
dist: check-tag ## build all release files in build/dist
	$(Q)VERSION=$(VERSION) packaging/dist $(BUILD)/dist
publish: check-tag ## build the release files, and push the images and the chart; REGISTRY=registry.example/me
	$(Q)VERSION=$(VERSION) packaging/publish --check
	$(Q)VERSION=$(VERSION) packaging/dist $(BUILD)/dist
	$(Q)VERSION=$(VERSION) packaging/publish $(BUILD)/dist
github-release: check-tag ## create a GitHub release with the files of make publish; needs gh
	$(Q)gh release create v$(VERSION) --verify-tag --notes 'See CHANGELOG.md.' $(if $(findstring -,$(VERSION)),--prerelease) \
		$(BUILD)/dist/published/*

help:
	@LC_ALL=C awk -F':.*## ' '/^##@/{printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## /{printf "  make %-16s %s\n", $$1, $$2}' Makefile

check-tag:
	$(Q)for tag in $$(git tag --points-at HEAD --list 'v*' 2>/dev/null); do [ "$$tag" = "v$$(cat VERSION)" ] || { \
		echo "This commit has the Git tag $$tag, but the file VERSION says $$(cat VERSION)." \
			"Delete the tag (git tag -d $$tag), then tag a commit whose VERSION matches." >&2; exit 1; }; done
check-prefix:
	$(if $(filter /%,$(firstword $(PREFIX))),,$(error PREFIX must be an absolute path, such as /usr/local or $(HOME)/.local, not "$(PREFIX)"))

# Runs before the first file is compiled. A static build (in the Dockerfiles) brings its own libraries, so it is not checked.
PLUGIN_ONLY := $(if $(filter-out plugin install $(BIN)/kubectl-metallb,$(or $(MAKECMDGOALS),all)),,yes)
unless_plugin = $(if $(PLUGIN_ONLY),, $(1))
NEEDED  := $(if $(PLUGIN_ONLY),$(PLUGIN_PKGS),$(PKGS))
check-deps:
	@[ "$$(uname -s)" = Linux ] || { echo 'The programs build only on Linux. Here, use make images or make deploy.' >&2; exit 1; }
	@missing='$(filter-out $(FOUND),$(NEEDED))'; \
	command -v pkg-config >/dev/null || missing=pkg-config; \
	if ! command -v $(firstword $(CC)) >/dev/null; then missing="$(firstword $(CC)) $$missing"; \
	elif ! $(CC) $(CFLAGS) -E -x c /dev/null >/dev/null; then echo 'The compiler failed; the lines above give the reason.' >&2; exit 1; \
	elif ! $(CC) $(CFLAGS) -include uthash.h -E -x c /dev/null >/dev/null 2>&1; then missing="$$missing uthash"; fi; \
	[ -z "$$missing" ] || { printf '%s\n' "Missing build dependencies: $$(echo $$missing). Install them with:" \
		'  Debian, Ubuntu:  sudo apt-get install gcc libc6-dev make pkg-config libcjson-dev libcurl4-openssl-dev libssl-dev libuv1-dev libyaml-dev uthash-dev$(call unless_plugin,libmsgpack-dev libpcap-dev libpcre2-dev)' \
		'  Fedora:          sudo dnf install gcc make pkgconf-pkg-config cjson-devel libcurl-devel openssl-devel libuv-devel libyaml-devel uthash-devel$(call unless_plugin,msgpack-devel libpcap-devel pcre2-devel)' \
		'  Arch:            sudo pacman -S --needed gcc make pkgconf cjson curl openssl libuv libyaml uthash$(call unless_plugin,msgpack-c libpcap pcre2)' \
		'make images and make deploy need none of these, because they compile in a container.' >&2; exit 1; }
	@old=; for pair in $(filter $(NEEDED:%=%:%),$(MINIMUMS)); do name=$${pair%:*} minimum=$${pair#*:}; \
		pkg-config --atleast-version=$$minimum $$name || old="$$old, $$name $$minimum (found $$(pkg-config --modversion $$name))"; \
	done; \
	[ -z "$$old" ] || { echo "The build needs at least$${old#,}. Use Debian 12, Ubuntu 22.04 or later." \
		'make images and make deploy work anyway, because they compile in a container.' >&2; exit 1; }
# This is apart from check-deps, which make demo and make test call before they download a compiler.
check-compiler: check-deps
	@$(CC) $(STANDARD) -E -x c /dev/null >/dev/null 2>&1 || { printf '%s\n' \
		'The code is C23, which $(firstword $(CC)) lacks. Install gcc 14 or later, or clang 22 or later, and add its name to each make command:' \
		'  Debian 12:     sudo apt-get install clang-22, and CC=clang-22' \
		'  Ubuntu 24.04:  sudo apt-get install gcc-14, and CC=gcc-14' \
		'make images and make deploy work anyway, because they compile in a container.' >&2; exit 1; }

define archive
$(O)/$(1).a: $(filter $(O)/$(1)/%,$(LIBOBJ) $(FIXTURES))
	$(Q)mkdir -p $$(@D); rm -f $$@; $(AR) rcsD $$@ $$^
endef
$(foreach a,common $(APPS) test,$(eval $(call archive,$(a))))

LINK = @mkdir -p $(@D); $(if $(V),,echo '  LD    $@')
$(PROGS:%=$(BIN)/%): $(BIN)/%: $(O)/%/main.o $(O)/%.a
$(BIN)/controller: $(O)/cli.a
$(BIN)/kubectl-metallb: $(O)/cli/main.o $(O)/cli.a
$(BINS): $(O)/common.a $(O)/lean
	$(LINK)
	$(Q)$(CC) $(LDALL) -Wl,--gc-sections $(if $(STATIC),-Wl$(comma)-Map=$@.map) -o $@ $(filter %.o,$^) \
		$(filter-out %/common.a,$(filter %.a,$^)) $(O)/common.a $(LEANLIBS)
# In a static link --wrap would also catch the libraries' own calls, so the project's objects are wrapped in a partial link first.
# On ARMv7 libc's clock_gettime is pulled in with other symbols; -z muldefs lets the one in test/lib/clock.c win.
.SECONDEXPANSION:
unit_object = $(patsubst %.c,$(O)/%.o,$(filter %/$(1).c,$(UNITSRC)))
$(UNITS): $(BIN)/unit/%: $$(call unit_object,$$*) $(HOOKS) $(O)/test.a $(APPS:%=$(O)/%.a) $(O)/common.a
	$(LINK)
	$(Q)$(if $(STATIC),$(CC) -r $(WRAP) -o $@.o $^ && $(CC) $(LDALL) $(if $(ARM32),-z muldefs) -o $@ $@.o $(TLIBS) $(LEANLIBS) && rm $@.o, \
		$(CC) $(LDALL) $(FASTLD) $(WRAP) -o $@ $^ $(TLIBS) $(LIBS))
$(FUZZERS): $(BIN)/fuzz/%: $(O)/test/fuzz/%.o $(if $(filter fuzz,$(VARIANT)),,$(O)/test/fuzz/replay.o) \
		$(APPS:%=$(O)/%.a) $(O)/common.a
	$(LINK)
	$(Q)$(CC) $(LDALL) $(FASTLD) $(if $(filter fuzz,$(VARIANT)),-fsanitize=fuzzer) -o $@ $^ $(LIBS)
$(SIM): $(SIMOBJ) $(O)/speaker.a $(O)/common.a
	$(LINK)
	$(Q)$(CC) $(LDALL) $(SIMWRAP:%=-Wl$(comma)--wrap=%) -o $@ $^ $(LIBS)
$(LABTOOLS): $(BIN)/lab/%: $(O)/test/lab/%.o
	$(LINK)
	$(Q)$(CC) $(LDALL) -o $@ $^ $(LIBS)
$(CLUSTER): $(BIN)/cluster/%: test/cluster/%.c # static, for an image without libraries
	$(LINK)
	$(Q)$(CC) $(STRICT) $(STANDARD) -D_GNU_SOURCE -O2 $(WARN) -static -o $@ $< $(KEEP_WARNINGS)
$(INTEROP): $(BIN)/interop/%: $(O)/test/interop/%.o $(O)/speaker.a $(O)/common.a
	$(LINK)
	$(Q)$(CC) $(LDALL) -o $@ $^ $(LIBS)
$(SYSTEM_PLUGIN): $(O)/cli/main.o $(O)/cli.a $(O)/common.a
	$(LINK)
	$(Q)$(CC) $(LDALL) $(FASTLD) -o $@ $^ $(LIBS)
$(O)/%.o: %.c $(O)/flags
	@mkdir -p $(@D); $(if $(V),,echo '  CC    $<')
	$(Q)$(CCACHE) $(CC) $(STRICT) $(CCALL) -MMD -MP -c -o $@ $< $(KEEP_WARNINGS)

# Builds with and without WERROR share their objects. FILE.warnings marks a file that compiled with warnings, and WERROR=1 compiles
# only those again.
KEEP_WARNINGS = $(if $(MAKE_TERMERR),-fdiagnostics-color) 2>$@.warnings; status=$$?; \
	if [ -s $@.warnings ]; then cat $@.warnings >&2; else rm $@.warnings; fi; exit $$status
ifneq ($(STRICT),)
$(basename $(wildcard $(CLUSTER:%=%.warnings)) $(shell find $(O) -name '*.warnings' 2>/dev/null)): FORCE
endif

# Record the compiler command line, so that changing it rebuilds everything. It is recorded with -Werror, for clang-tidy.
$(O)/flags: FORCE | $(if $(STATIC),,check-compiler)
	@mkdir -p $(@D); line='$(subst ','\'',$(CC) -Werror $(CCALL))'; echo "$$line" | cmp -s - $@ || echo "$$line" >$@

json_text = sed 's/["\\]/\\&/g'
$(BUILD)/compile_commands.json: $(O)/flags FORCE
	@dir=$$(pwd | $(json_text)); command=$$($(json_text) $<); separator='['; { \
		for f in $(SRC) $$(find test -name '*.c' 2>/dev/null | sort); do \
			printf '%s\n{"directory": "%s", "file": "%s", "command": "%s -Wno-error -Wno-unknown-warning-option -c %s"}' \
				"$$separator" "$$dir" $$f "$$command" $$f; separator=,; \
		done; printf '\n]\n'; } >$@.$$$$; cmp -s $@.$$$$ $@ && rm $@.$$$$ || mv $@.$$$$ $@

$(BUILD)/kubectl-metallb.1: packaging/man-page.awk docs/flags.md $(O)/flags # the flags contain the version
	$(Q)LC_ALL=C awk -v version=$(VERSION) -f packaging/man-page.awk docs/flags.md >$@.partial && mv $@.partial $@

$(O)/lean: FORCE
	@mkdir -p $(@D); echo '$(LEANLIBS)' | cmp -s - $@ || echo '$(LEANLIBS)' >$@

-include $(patsubst %.c,$(O)/%.d,$(SRC) $(UNITSRC) $(wildcard test/lib/*.c test/lib/*/*.c test/fuzz/*.c test/lab/*.c test/interop/*.c test/sim/*.c))
