# With FASTPATH_TUNED, each link of fastpathd ends with cluster/package/tune. The preset `tuned` also keeps GCC from
# splitting functions, since BOLT supports those only in part.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" OR NOT FASTPATH_BENCH OR FASTPATH_SANITIZE)
  message(FATAL_ERROR "a tuned build needs x86-64 and FASTPATH_BENCH, and cannot have sanitizers")
endif()

# BOLT writes the new code into this space, which must end its section. Without it BOLT adds a segment, and strip then
# destroys the program. BOLT's other remedy, -use-gnu-stack, makes the stacks executable.
file(CONFIGURE OUTPUT bolt_space.cc CONTENT [[
asm(R"(
  .pushsection .bolt_space, "ax", @progbits
  .type before_bolt_space, @function
  .type __bolt_reserved_start, @object
  .globl __bolt_reserved_start, __bolt_reserved_end
before_bolt_space: ret
  .size before_bolt_space, 1
  .balign 4096
__bolt_reserved_start: .space 8 << 20
__bolt_reserved_end:
  .popsection
)");
]])
target_sources(fastpathd PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/bolt_space.cc)

# Two trainings give different addresses, so their programs must not share a build id.
# As a library, the option comes after the usual one.
target_link_libraries(fastpathd PRIVATE -Wl,--emit-relocs -Wl,--build-id=uuid)

set(tune ${PROJECT_SOURCE_DIR}/cluster/package/tune)
set_property(TARGET fastpathd APPEND PROPERTY LINK_DEPENDS ${tune} ${PROJECT_SOURCE_DIR}/bench/train)
add_dependencies(fastpathd fastpath fastpath-bench)
add_custom_command(TARGET fastpathd POST_BUILD COMMAND ${tune} $<TARGET_FILE_DIR:fastpathd> VERBATIM)
