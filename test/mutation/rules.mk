# SPDX-License-Identifier: Apache-2.0
# Read after the Makefile. Links the unit tests and the simulator with the instrumented sources in $(M)/src, whose objects come before
# the archives and so replace their members. The command line sets M.
MUTATED := $(patsubst %.c,%.o,$(shell find $(M)/src -name '*.c')) $(O)/test/mutation/mutant.o
# The gate runs the tests under UBSan. These checks of it cost little, and need no library.
TRAPS   := -fsanitize=bounds,shift -fsanitize-undefined-trap-on-error

$(M)/src/%.o: $(M)/src/%.c $(O)/flags
	$(Q)$(CCACHE) $(CC) -iquote $(M)/src $(CCALL) $(TRAPS) -O1 -g0 -w -include test/mutation/mutant.h -MMD -MP -c -o $@ $<
# Without keys.o a test does not load OpenSSL, which takes longer than most cases.
$(M)/check_%: $$(call unit_object,check_$$*) $(MUTATED) $(filter-out %/keys.o,$(HOOKS)) \
		$(O)/test.a $(O)/speaker.a $(O)/common.a
	$(Q)$(CC) $(LDALL) -s -Wl,--wrap=main $(WRAP) -o $@ $^ $(TLIBS) $(LIBS)
$(M)/sim: $(SIMOBJ) $(MUTATED) $(O)/speaker.a $(O)/common.a
	$(Q)$(CC) $(LDALL) -s -Wl,--wrap=main $(SIMWRAP:%=-Wl$(comma)--wrap=%) -o $@ $^ $(LIBS)

-include $(MUTATED:.o=.d)
