if(FASTPATH_BENCH)
  fastpath_test_program(bench_tests 0 fastpath_bench_parts)
  fastpath_test(bench_parts bench_test.cc open_loop_test.cc stalls_test.cc)
endif()

add_test(NAME bench_summary COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/summary_test.py)
add_test(NAME bench_index_tables COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/index_tables_test.py)
add_test(NAME bench_page COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/page_test.py)
